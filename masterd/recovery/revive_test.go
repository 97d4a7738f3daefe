package recovery

import (
	"testing"

	ct "rolekey/candmap/candmaptest"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestG9UnlockingIsTold: root learns that the disks are not locked any more, because the
// recovery found nobody who could unlock them.
func TestG9UnlockingIsTold(t *testing.T) {
	l := statetest.New(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelPeople})
	l.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &state.Admin{Name: "alice", Recipient: "age1alice"}})
	l.Do(state.KindLock, state.LockChange{On: new(true)})
	for what, c := range map[string]struct {
		lock   state.Lock
		admins []state.Admin
		want   bool
	}{
		"locked again":      {state.Lock{On: true, Generation: 2}, l.S.Admins, false},
		"nobody is left":    {state.Lock{Generation: 2}, nil, true},
		"it was turned off": {state.Lock{Generation: 2}, l.S.Admins, false},
	} {
		next := *l.S
		next.Lock, next.Admins = c.lock, c.admins
		if got := changes(l.S, ct.Verified(ct.Map(1), 1), nil, &next); got.Unlocks != c.want || got.Locks != c.lock.On {
			t.Errorf("%s: %+v", what, got)
		}
	}
}
