package state_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestLockOverRandomHistories: whatever happens to people and their keys, somebody can unlock the
// candidates, no revoked login is registered, and the removal of a person who decrypts with their login
// is accepted.
func TestLockOverRandomHistories(t *testing.T) {
	for seed := range uint64(10) {
		r := rand.New(rand.NewPCG(seed, 0))
		l := newLabAt(t, state.LevelRevokedRecipients)
		pickLogin := func() cluster.SSHKey { return statetest.SSHKey(r.IntN(4), "team") }
		pickRecipient := func() string { return []string{"", "age1team", formatAsRecipient(pickLogin())}[min(r.IntN(5), 2)] }

		for step := range 100 {
			name := []string{"alice", "bob", "carol"}[r.IntN(3)]
			switch old := l.S.Admin(name); r.IntN(8) {
			case 0:
				_, _ = l.Try(state.KindLock, state.LockChange{On: new(r.IntN(4) > 0)})
			case 1:
				_, _ = l.Try(state.KindLock, state.LockChange{Shared: new(pickRecipient())})
			case 2, 3:
				_, err := l.Try(state.KindAdmin, state.AdminChange{Name: name})
				if err != nil && old != nil && old.Recipient == formatAsRecipient(old.SSH[0]) {
					t.Fatalf("seed %d, step %d: the removal of %s is refused: %v", seed, step, name, err)
				}
			default:
				a := state.Admin{Name: name, SSH: []cluster.SSHKey{pickLogin()}, Recipient: pickRecipient()}
				if r.IntN(4) == 0 {
					a.Until = l.Now.Add(time.Hour)
				}
				_, _ = l.Try(state.KindAdmin, state.AdminChange{Name: name, Set: &a})
				l.Now = l.Now.Add(time.Duration(r.IntN(40)) * time.Minute)
			}

			revoked, _ := l.S.SplitRecipients(l.S.ListRegisteredRecipients())
			keepsNeedlessly := len(l.S.Lock.Kept) > 0 && (!l.S.Lock.On || l.S.HasValidRecipient(l.Now))
			isLockedOut := l.S.Lock.On && len(l.S.Recipients()) == 0
			if len(revoked) > 0 || keepsNeedlessly || isLockedOut {
				t.Fatalf("seed %d, step %d: autolock %t, %s", seed, step, l.S.Lock.On, describeRecipients(l.S))
			}
		}
	}
}
