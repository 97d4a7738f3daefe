package consensus

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestRestedFollowerStoresCommitIndex: a commit wakes the watchdog of a follower.
func TestRestedFollowerStoresCommitIndex(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		for i := range 3 {
			time.Sleep(time.Minute)
			if _, err := boxes[0].joinToken(t.Context(), 10+i); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2*DefaultTiming.Commit + DefaultTiming.Hung/4)
			synctest.Wait()
			if got, err := boxes[1].disk.GetUint64(keyCommitted); err != nil || got != boxes[0].node.LastIndex() {
				t.Errorf("the follower has stored %d (%v), want %d", got, err, boxes[0].node.LastIndex())
			}
		}
	})
}

// TestRestedFollowerWatchesDiskAsLeader: a leader gets no message that could wake its watchdog.
func TestRestedFollowerWatchesDiskAsLeader(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		time.Sleep(time.Minute)
		if err := boxes[0].node.Transfer(t.Context(), boxes[1].id); err != nil {
			t.Fatal(err)
		}
		until(t, 10*time.Second, "the other leads", boxes[1].node.Leads)
		defer boxes[1].disk.hang()()
		time.Sleep(DefaultTiming.Hung/4 + DefaultTiming.Hung)
		synctest.Wait()
		if len(boxes[1].fatal) == 0 {
			t.Error("the new leader has not noticed that its disk hangs")
		}
	})
}

// TestHeartbeatsFollowTheRole: a former leader must not wait longer for its successor than others do.
func TestHeartbeatsFollowTheRole(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		time.Sleep(time.Minute)
		if err := boxes[0].node.Transfer(t.Context(), boxes[1].id); err != nil {
			t.Fatal(err)
		}
		until(t, 10*time.Second, "the other leads", boxes[1].node.Leads)
		time.Sleep(DefaultTiming.Hung / 4)
		synctest.Wait()
		for i, times := range []time.Duration{1, leaderHeartbeatFactor, 1} {
			if got := boxes[i].node.raft.ReloadableConfig().HeartbeatTimeout; got != times*DefaultTiming.Heartbeat {
				t.Errorf("server %d has a heartbeat timeout of %s", i, got)
			}
		}
	})
}
