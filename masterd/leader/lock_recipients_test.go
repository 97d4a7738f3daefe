package leader

import (
	"encoding/base64"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestRecipientRevokedAtEarlierLevel: bob's login was revoked at a level that left it as his recipient key
// and as the unlock key. The master removes both, and keeps them for unlocking if no other key is left.
func TestRecipientRevokedAtEarlierLevel(t *testing.T) {
	for _, c := range []struct {
		hasOther bool
		want     string
	}{
		{true, "1 registered, 0 revoked, 0 kept"},
		{false, "0 registered, 0 revoked, 2 kept"},
	} {
		synctest.Test(t, func(t *testing.T) {
			lab := lockedLab(t)
			login := statetest.SSHKey(1, "bob")
			key := login.Type + " " + base64.StdEncoding.EncodeToString(login.Blob)
			lab.Do(state.KindAdmin, state.AdminChange{Name: "bob", Set: &state.Admin{Name: "bob", SSH: []cluster.SSHKey{login}, Recipient: key}})
			lab.Do(state.KindLock, state.LockChange{Shared: &key})
			lab.Do(state.KindAdmin, state.AdminChange{Name: "bob", Set: &state.Admin{Name: "bob", Recipient: key}})
			if !c.hasOther {
				lab.Do(state.KindAdmin, state.AdminChange{Name: "alice"})
			}
			lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelRevokedRecipients})

			r := newReign(t, lab)
			r.world.up(members(1, 3)...)
			r.lead()
			time.Sleep(3 * lockRound)

			s := r.l.cfg.Raft.State()
			registered := s.ListRegisteredRecipients()
			revoked, _ := s.SplitRecipients(registered)
			if got := fmt.Sprintf("%d registered, %d revoked, %d kept", len(registered), len(revoked), len(s.Lock.Kept)); got != c.want {
				t.Errorf("another key %t: got %s, want %s", c.hasOther, got, c.want)
			}
		})
	}
}
