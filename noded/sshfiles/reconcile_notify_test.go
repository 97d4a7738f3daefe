package sshfiles

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyEchoesAreHeldBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		n := changeNotifier{notify: func() { calls++ }}
		want := func(when string, count int) {
			t.Helper()
			n.mu.Lock()
			defer n.mu.Unlock()
			if calls != count {
				t.Errorf("%s: got %d calls, want %d", when, calls, count)
			}
		}

		end := n.beginWrite()
		n.noteEvent()
		end()
		n.noteEvent()
		want("during and just after a write", 0)

		time.Sleep(echoTime)
		synctest.Wait()
		want("after echoTime", 1)

		n.noteEvent()
		want("after another program's change", 2)
	})
}
