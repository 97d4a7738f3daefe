package leader

import (
	"context"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/clocks"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/internal/ops/rotateops"
	"rolekey/masterd/internal/voterclocks"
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

// checkOldDate protects nodes of releases before clocks.Level, which cut all expiries to the date of
// the newest map. A master of such a release reaches no node with a date before the certificates, but
// this one does. So it refuses to go back to such a date if at least half of the other nodes that
// answer show a later one. Silence does not count: a cluster whose clocks were ahead must be able to heal.
func (l *Leader) checkOldDate(ctx context.Context, st *state.State, date time.Time) error {
	if st.FeatureLevel >= clocks.Level || !st.Founded() || st.HeadMap().Issued.Sub(date) <= wrongDate {
		return nil
	}
	if self := st.Node(l.cfg.Self); self == nil || !rotateops.HasPostdatedCert(self, date) {
		return nil
	}
	others := l.readOtherClocks(ctx, st)
	later := 0
	for _, r := range others {
		if r.Offset > wrongDate {
			later++
		}
	}
	if later == 0 || 2*later < len(others) {
		return nil
	}
	all := clocks.Compare(append(others, clocks.Reading{Node: st.NameOf(l.cfg.Self)}), wrongDate)
	return cluster.Errorf(cluster.CodeConflict,
		"This change is not made, because the master's date would make nodes of older releases refuse all SSH keys: %s",
		all.DescribeTimes(l.now())).
		WithHint(voterclocks.RevokeHint)
}

// readOtherClocks asks the other online nodes for their time. Older releases do not report it unasked.
func (l *Leader) readOtherClocks(ctx context.Context, st *state.State) (readings []clocks.Reading) {
	var others []cluster.NodeID
	for id, n := range st.Nodes {
		if id != l.cfg.Self && !n.Flags.Offline {
			others = append(others, id)
		}
	}
	ctx, cancel := slack.WithTimeout(ctx, answerLimit)
	defer cancel()
	r := voterclocks.Reader{Nodes: l.cfg.Nodes, Now: l.now, State: st}
	for a := range task.Stream(ctx, others, r.ReadClock) {
		if a.Err == nil {
			readings = append(readings, a.Value)
		}
	}
	return readings
}
