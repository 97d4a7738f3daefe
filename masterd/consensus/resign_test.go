package consensus

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestResignationEndsWithItsTerm: the leader's work fails during a handover, so it resigns. That must not
// take effect when it is elected again.
func TestResignationEndsWithItsTerm(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		old, next, term := boxes[0], boxes[1], boxes[0].node.Term()
		old.lan.slow.Store(int64(2 * time.Millisecond))
		time.Sleep(time.Second)                                     // why-sleep: virtual time; all voters answer heartbeats
		go func() { _ = old.node.Transfer(t.Context(), next.id) }() // the roles show the result
		synctest.Wait()
		resigned := make(chan error, 1)
		go func() { resigned <- old.node.Resign(t.Context()) }()
		until(t, time.Second, "the successor leads", func() bool { return old.node.Leader() == next.id })
		if err := next.node.Transfer(t.Context(), old.id); err != nil {
			t.Fatal(err)
		}
		err := <-resigned
		time.Sleep(time.Second) // why-sleep: virtual time
		if !old.node.Leads() || old.node.Term() != term+2 {
			t.Errorf("%s leads in term %d, want %s in term %d (resignation: %v)", old.node.Leader(), old.node.Term(), old.id, term+2, err)
		}
	})
}
