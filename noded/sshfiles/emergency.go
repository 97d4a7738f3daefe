package sshfiles

import (
	"context"
	"errors"
	"slices"
	"syscall"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/readiness"
	"rolekey/noded/sshd"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// ListEmergencyKeys returns the emergency keys: the keys that open the account by an unrestricted line
// that Rolekey did not write. Revoked keys and machines' keys are left out, and administrators' keys
// come last.
func (f *Files) ListEmergencyKeys(ctx context.Context, set *sshd.Settings) EmergencyKeys {
	found := f.findEmergencyKeys(ctx, set, ReadMachineKeys(f.cfg.Paths, set.Account).Has)
	found.Keys = f.sortPeopleLast(found.Keys)
	found.Unsure = f.sortPeopleLast(found.Unsure)
	return found
}

func (f *Files) sortPeopleLast(keys []cluster.SSHKey) []cluster.SSHKey {
	var others, ofPeople []cluster.SSHKey
	for _, k := range keys {
		if f.IsPersonKey(k) {
			ofPeople = append(ofPeople, k)
		} else {
			others = append(others, k)
		}
	}
	return append(others, ofPeople...)
}

// findEmergencyKeys judges the unrestricted keys that Rolekey did not write. isOfMachine recognizes the
// lines with machines' keys.
func (f *Files) findEmergencyKeys(ctx context.Context, set *sshd.Settings, isOfMachine func(sshkeys.ForeignKey) bool) EmergencyKeys {
	search := f.newEmergencySearch(set, isOfMachine)
	logins := f.logins.List(ctx, f.cfg.SSHD, set, f.cfg.Paths)
	found := search.Find(logins)
	if len(found.Keys) == 0 {
		return found
	}

	// The running sshd may still depend on a key file of an earlier configuration. That file must have an
	// emergency key, too.
	earlier := slices.DeleteFunc(f.listEarlier(set), func(path string) bool {
		alone := logins[0]
		alone.Files = []sshkeys.File{set.File(path)}
		return !f.hasBlock(path) || len(search.Find([]LoginKind{alone}).Keys) > 0
	})
	if len(f.cfg.SSHD.SelectSuperseded(ctx, set, earlier)) < len(earlier) {
		found.MarkUnsure(readiness.CauseNotReloaded, earlier[0])
	}
	return found
}

func (f *Files) newEmergencySearch(set *sshd.Settings, isOfMachine func(sshkeys.ForeignKey) bool) EmergencySearch {
	read := func(path string) ([]sshkeys.ForeignKey, error) {
		text, err := readKeys(path)
		if errors.Is(err, syscall.EISDIR) { // sshd skips a directory
			return nil, nil
		}
		if err != nil {
			return nil, err
		}
		return f.listForeignKeys(path, f.owner(), text), nil
	}
	return EmergencySearch{Account: set.Account, Now: f.cfg.Now(), Read: read, IsRevoked: f.newRevocationCheck(set), IsOfMachine: isOfMachine}
}

// ListUnrestrictedKeys returns the keys in the files set.Targets that sshd accepts from any address,
// and that stay valid for at least another minute. People's keys come first, followed by emergency
// keys.
func (f *Files) ListUnrestrictedKeys(set *sshd.Settings) []cluster.SSHKey {
	var ofPeople, others []cluster.SSHKey
	for _, file := range set.Targets {
		text, _ := readKeys(file.Path) // RootKeys reports the error
		own := f.owner().ListOwnKeys(text)
		for _, p := range f.owner().ListPersonLines(text, f.cfg.SSHD.Zone()) {
			isOpen := func(k sshkeys.OwnKey) bool {
				return k.Key.Equal(p.Key) && len(k.From) == 0 && f.cfg.SSHD.KnowsOptions(k.Options)
			}
			if lasts := p.Until.IsZero() || p.Until.Sub(f.cfg.Now()) > time.Minute; lasts && slices.ContainsFunc(own, isOpen) {
				ofPeople = append(ofPeople, p.Key)
			}
		}

		others = append(others, f.selectUnrestricted(file.Path, text)...)
	}

	asked := f.cfg.SSHD.Questions()
	return slices.DeleteFunc(append(ofPeople, others...), func(k cluster.SSHKey) bool { return !isAcceptedByAll(asked, k) })
}

// describeOwnKey returns a LeaveReply that says only whether the account certainly has an emergency key,
// and if not, why. A wrong answer can lock everybody out, and the master's knowledge of the other nodes'
// keys is not at hand. So a key does not count if it may be a machine's.
func (f *Files) describeOwnKey(ctx context.Context, set *sshd.Settings) rpc.LeaveReply {
	found := f.findEmergencyKeys(ctx, set, ReadMachineKeys(f.cfg.Paths, set.Account).MayHave)
	if len(found.Keys) > 0 {
		return rpc.LeaveReply{}
	}
	return rpc.LeaveReply{NoOwnKey: true, Obstacle: found.Obstacle}
}

// isAccepted reports whether sshd accepts a key, whichever of its Match lines apply.
func (f *Files) isAccepted(k cluster.SSHKey) bool {
	return isAcceptedByAll(f.cfg.SSHD.Questions(), k)
}

func isAcceptedByAll(asked []sshd.Question, k cluster.SSHKey) bool {
	return !slices.ContainsFunc(asked, func(q sshd.Question) bool { return !q.Answer.AcceptsKey(k) })
}
