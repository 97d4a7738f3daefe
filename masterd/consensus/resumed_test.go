package consensus

import (
	"testing"
	"time"
)

// TestResumed: a restarted server has the state of its snapshot. It reports that entries
// are missing until a leader tells it what is committed.
func TestResumed(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		lead, third := boxes[0], boxes[2]
		for i := range 5 {
			if _, err := lead.joinToken(t.Context(), 10+i); err != nil {
				t.Fatal(err)
			}
		}
		until(t, 10*time.Second, "the third has them", func() bool { return third.joinTokens() == 5 })
		if !third.node.Resumed() {
			t.Error("a server that never was behind counts as behind")
		}
		third.kill()
		third.lan.cutOff(third.id, true)
		third.start()
		time.Sleep(time.Minute)
		if third.node.Resumed() || third.joinTokens() == 5 || !third.node.Heard().IsZero() {
			t.Errorf("cut off with %d of 5 records, and up to date: %v, heard %v", third.joinTokens(), third.node.Resumed(), third.node.Heard())
		}
		third.lan.cutOff(third.id, false)
		until(t, time.Minute, "it is up to date", third.node.Resumed)
		if got := third.joinTokens(); got != 5 {
			t.Errorf("up to date with %d of 5 records", got)
		}
		if time.Since(third.node.Heard()) > time.Second {
			t.Error("no leader was heard")
		}
	})
}

// TestResumedWithoutItsTail: entries that only the old leader stored are dropped when
// another server leads. Resumed does not wait for them.
func TestResumedWithoutItsTail(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		old := boxes[0]
		if _, err := old.joinToken(t.Context(), 10); err != nil {
			t.Fatal(err)
		}
		old.lan.cutOff(old.id, true)
		for i := range 3 {
			go func() { _, _ = old.joinToken(t.Context(), 20+i) }()
		}
		next := leaderOf(t, boxes[1:]...)
		end := old.node.End()
		old.kill()
		old.start()
		if old.node.Resumed() || old.node.Passed(end) {
			t.Error("up to date without a word from the others")
		}
		old.lan.cutOff(old.id, false)
		until(t, time.Minute, "it is up to date", func() bool { return old.node.Resumed() && old.node.Passed(end) })
		if got, want := old.joinTokens(), next.joinTokens(); got != want {
			t.Errorf("%d records, and the leader has %d", got, want)
		}
	})
}
