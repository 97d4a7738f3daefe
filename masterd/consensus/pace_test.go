package consensus

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestFormerLeaderHasFollowerTimeouts: the longer timeouts of a leader end with its leadership, because they
// would delay the next election.
func TestFormerLeaderHasFollowerTimeouts(t *testing.T) {
	cluster3(t, func(t *testing.T, boxes []*box) {
		lead := boxes[0]
		until(t, 10*time.Second, "the leader has longer timeouts", func() bool {
			return lead.node.raft.ReloadableConfig().HeartbeatTimeout > DefaultTiming.Heartbeat
		})
		lead.lan.cutOff(lead.id, true)
		until(t, 10*time.Second, "the leader steps down", func() bool { return !lead.node.Leads() })
		synctest.Wait()
		if c := lead.node.raft.ReloadableConfig(); c.HeartbeatTimeout != DefaultTiming.Heartbeat || c.ElectionTimeout != DefaultTiming.Election {
			t.Errorf("the timeouts are %v and %v, want %v and %v", c.HeartbeatTimeout, c.ElectionTimeout, DefaultTiming.Heartbeat, DefaultTiming.Election)
		}
	})
}
