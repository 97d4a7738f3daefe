package people

import (
	"context"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/pubkeys"
	"rolekey/internal/input/teamfile"
	"rolekey/internal/slack"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/cli/jobrun"
)

// ownKeyLimit is how long the search for the caller's key may delay a revocation.
const ownKeyLimit = 3 * time.Second

// keyFilter reports whether a change revokes a person's key.
type keyFilter func(person string, key wire.PersonKey) bool

// warnOfOwnKey says that a change will end the command's own SSH connection. It must precede the
// request, because the node may end the connection before the answer arrives. With --via, an earlier
// request must have logged in.
func warnOfOwnKey(ctx context.Context, a *core.App, s jobrun.Submission, revokes keyFilter) (willEnd bool) {
	own := a.ListSessionKeys(ctx)
	if len(own) == 0 {
		return false
	}
	ctx, cancel := slack.WithTimeout(ctx, ownKeyLimit)
	defer cancel()
	var people []wire.Person
	_ = a.Client.Get(ctx, "/2/administrators", &people) // the change itself reports a failure
	for _, p := range people {
		if slices.ContainsFunc(p.SSH, func(k wire.PersonKey) bool { return slices.Contains(own, k.Fingerprint) && revokes(p.Name, k) }) {
			s.WarnOfOwnConnection(a)
			if !s.DryRun {
				a.ForbidLoginPrompts()
			}
			return !s.DryRun
		}
	}
	return false
}

// matchRemovedKeys selects the keys that admin modify removes or replaces.
func matchRemovedKeys(name string, body wire.AdministratorAccess) keyFilter {
	return func(person string, k wire.PersonKey) bool {
		isSame := func(other cluster.SSHKey) bool { return other.Fingerprint() == k.Fingerprint }
		isReplaced := body.SSH != nil && !slices.ContainsFunc(*body.SSH, isSame)
		isRemoved := slices.ContainsFunc(body.RemoveSSH, func(ref string) bool { return ref == "all" || pubkeys.Fingerprint(ref).Matches(k.Blob) })
		return person == name && (isReplaced || isRemoved) && !slices.ContainsFunc(body.AddSSH, isSame)
	}
}

// matchUnlistedKeys selects the keys that a team file does not have.
func matchUnlistedKeys(file *teamfile.File) keyFilter {
	return func(_ string, k wire.PersonKey) bool {
		return !slices.ContainsFunc(file.People, func(p teamfile.Person) bool {
			return slices.ContainsFunc(p.Keys, func(listed teamfile.Key) bool { return listed.Fingerprint() == k.Fingerprint })
		})
	}
}
