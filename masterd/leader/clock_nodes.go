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

// nodeClocks stores the wall clock time that each node last reported to this master.
type nodeClocks struct {
	mu    sync.Mutex
	nodes map[cluster.NodeID]reportedTime
}

type reportedTime struct {
	time    time.Time     // time on the node's clock; zero if its release does not report the time
	arrived time.Time     // when the reply arrived, with a monotonic reading
	took    time.Duration // round-trip time of the call
}

func (c *nodeClocks) noteTime(node cluster.NodeID, reported time.Time, took time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.nodes == nil {
		c.nodes = map[cluster.NodeID]reportedTime{}
	}
	c.nodes[node] = reportedTime{reported, time.Now(), took}
}

// findReading returns how far n's clock differs from the argument now, based on the time that n last
// reported. It assumes that the clock has not been set since. The result age is how old that report is.
// ok is false if the node has reported no time.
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

// checkOldDate refuses a change whose timestamp (the argument date) appears to be far in the past. Two
// conditions must hold for that. First, the timestamp precedes both the newest map and the validity of
// this node's certificate. Second, at least half of the other nodes that answer report a later date.
// Unresponsive nodes are ignored, so that a cluster whose clocks were ahead can return to the right
// date.
//
// The check protects nodes that run a release older than feature level clocks.Level. These nodes cap
// all expiry times according to the date of the newest map, so a backdated map would make them refuse
// all SSH keys. A master of such a release cannot reach any node while its clock shows a date before
// the certificates are valid. A master of this release can, and therefore needs the check.
func (l *Leader) checkOldDate(ctx context.Context, st *state.State, date time.Time) error {
	if st.FeatureLevel >= clocks.Level || !st.Founded() || st.HeadMap().Issued.Sub(date) <= maxDateSkew {
		return nil
	}
	if self := st.Node(l.cfg.Self); self == nil || !rotateops.HasPostdatedCert(self, date) {
		return nil
	}

	others := l.readOtherClocks(ctx, st)
	later := 0
	for _, r := range others {
		if r.Offset > maxDateSkew {
			later++
		}
	}
	if later == 0 || 2*later < len(others) {
		return nil
	}

	all := clocks.Compare(append(others, clocks.Reading{Node: st.NameOf(l.cfg.Self)}), maxDateSkew)
	return cluster.Errorf(cluster.CodeConflict,
		"This change is not made, because the master's date would make nodes of older releases refuse all SSH keys: %s",
		all.DescribeTimes(l.now())).
		WithHint(voterclocks.RevokeHint)
}

// readOtherClocks queries the clocks of the other online nodes. An explicit query is needed because
// older releases do not include the time in their acknowledgements.
func (l *Leader) readOtherClocks(ctx context.Context, st *state.State) (readings []clocks.Reading) {
	var others []cluster.NodeID
	for id, n := range st.Nodes {
		if id != l.cfg.Self && !n.Flags.Offline {
			others = append(others, id)
		}
	}

	ctx, cancel := slack.WithTimeout(ctx, answerTimeout)
	defer cancel()

	r := voterclocks.Reader{Nodes: l.cfg.Nodes, Now: l.now, State: st}
	for a := range task.Stream(ctx, others, r.ReadClock) {
		if a.Err == nil {
			readings = append(readings, a.Value)
		}
	}
	return readings
}
