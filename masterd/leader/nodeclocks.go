package leader

import (
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/clocks"
	"rolekey/masterd/state"
)

// nodeClocks remembers the time that each node reported in its last acknowledgement.
type nodeClocks struct {
	mu    sync.Mutex
	nodes map[cluster.NodeID]reportedTime
}

type reportedTime struct {
	time    time.Time     // by the node's clock; zero if its release does not report it
	arrived time.Time     // with a monotonic reading
	took    time.Duration // the whole call
}

func (c *nodeClocks) noteTime(node cluster.NodeID, reported time.Time, took time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.nodes == nil {
		c.nodes = map[cluster.NodeID]reportedTime{}
	}
	c.nodes[node] = reportedTime{reported, time.Now(), took}
}

// findReading compares a node's clock with now, assuming that it has not been set since the node
// reported it. age is how long ago that was. ok is false if the node has reported no time.
func (c *nodeClocks) findReading(n *state.Node, now time.Time) (r clocks.Reading, age time.Duration, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.nodes[n.UUID]
	if last.time.IsZero() {
		return clocks.Reading{}, 0, false
	}
	age = time.Since(last.arrived)
	return clocks.MakeReading(n.Name, last.time, now.Add(-age), last.took), age, true
}
