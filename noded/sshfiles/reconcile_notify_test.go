package sshfiles

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyEchoesArePostponed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		n := changeNotifier{notify: func() { calls++ }}
		want := func(when string, count int) {
			t.Helper()
			if calls != count {
				t.Errorf("%s: got %d calls, want %d", when, calls, count)
			}
		}

		end := n.beginWrite()
		n.noteEvent()
		end()
		n.noteEvent()
		want("during and just after a write", 0)

		n.notifyPostponed()
		n.notifyPostponed()
		want("after two checks", 1)

		time.Sleep(echoTime)
		n.noteEvent()
		want("after another program's change", 2)
	})
}
