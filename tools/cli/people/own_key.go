package people

import (
	"context"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/pubkeys"
	"rolekey/internal/input/teamfile"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// ownKeyTimeout is the timeout for looking up who owns the SSH key that the caller logged in with. It
// bounds how long that lookup can delay a revocation.
const ownKeyTimeout = 3 * time.Second

// keyFilter reports whether a change revokes a person's key.
type keyFilter func(person string, key wire.PersonKey) bool

// warnOfOwnKey prints a warning if a change revokes the key of this command's own SSH connection. It
// returns true if the connection will be closed. In a dry run, the result is always false.
//
// Call warnOfOwnKey before sending the change, because the node may close the connection before the
// reply arrives. Call core.App.Connect first, because with --via the key is unknown until ssh has
// logged in.
func warnOfOwnKey(ctx context.Context, a *core.App, s core.Submission, revokes keyFilter) (willEnd bool) {
	own := a.ListSessionKeys(ctx)
	if len(own) == 0 {
		return false
	}

	ctx, cancel := console.WithPatience(ctx, ownKeyTimeout)
	defer cancel()

	var people []wire.Person
	// Ignore errors here; the request that makes the change will report them.
	_ = a.Client.Get(ctx, "/2/administrators", &people)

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

// matchRemovedKeys returns a filter for an "admin modify" request about the named person. The filter
// matches the SSH keys that the request removes or replaces.
func matchRemovedKeys(name string, body wire.AdministratorAccess) keyFilter {
	return func(person string, k wire.PersonKey) bool {
		isSame := func(other cluster.SSHKey) bool { return other.Fingerprint() == k.Fingerprint }
		isReplaced := body.SSH != nil && !slices.ContainsFunc(*body.SSH, isSame)
		isRemoved := slices.ContainsFunc(body.RemoveSSH, func(ref string) bool { return ref == "all" || pubkeys.Fingerprint(ref).Matches(k.Blob) })
		return person == name && (isReplaced || isRemoved) && !slices.ContainsFunc(body.AddSSH, isSame)
	}
}

// matchUnlistedKeys returns a filter that matches the keys that are not in the team file.
func matchUnlistedKeys(file *teamfile.File) keyFilter {
	return func(_ string, k wire.PersonKey) bool {
		return !slices.ContainsFunc(file.People, func(p teamfile.Person) bool {
			return slices.ContainsFunc(p.Keys, func(listed teamfile.Key) bool { return listed.Fingerprint() == k.Fingerprint })
		})
	}
}
