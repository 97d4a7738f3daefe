package masterd

import (
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// late is a copy of the state that does not change.
type late struct{}

func (late) Watch() <-chan struct{} { return nil }

func (late) State() *state.State { return state.New() }

// TestLostRoleEndsWaiting: a demotion right after a promotion waits for masterd, which must not
// wait for a state that nobody sends any more.
func TestLostRoleEndsWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended := make(chan struct{})
		time.AfterFunc(10*time.Millisecond, func() { close(ended) })
		began := time.Now()
		follow(late{}, cluster.Version{Epoch: 1, Version: 7}, lagLimit, ended)
		if took := time.Since(began); took != 10*time.Millisecond {
			t.Errorf("it waited for %s", took)
		}
		began = time.Now()
		follow(late{}, cluster.Version{Epoch: 1, Version: 7}, lagLimit, nil)
		if took := time.Since(began); took != lagLimit {
			t.Errorf("a candidate waited for %s, want %s", took, lagLimit)
		}
	})
}
