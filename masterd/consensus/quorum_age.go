package consensus

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// noteAnswer records that server id has just answered this leader.
func (t *Transport) noteAnswer(id raft.ServerID) {
	t.matchMu.Lock()
	defer t.matchMu.Unlock()
	t.answered[id] = time.Now()
}

// measureQuorumAge returns the time since this leader last had responses from a majority of the voters,
// or 0 if this node does not lead. The leader steps down when this time reaches Timing.LeaderLease.
func (n *Node) measureQuorumAge() time.Duration {
	servers, err := n.Servers()
	if err != nil || !n.Leads() {
		return 0
	}

	n.transport.matchMu.Lock()
	defer n.transport.matchMu.Unlock()

	var ages []time.Duration
	for _, s := range servers {
		switch {
		case s.Suffrage != raft.Voter:
		case s.ID == n.cfg.ID:
			ages = append(ages, 0)
		default:
			ages = append(ages, time.Since(n.transport.answered[s.ID]))
		}
	}

	if len(ages) == 0 {
		return 0
	}
	slices.Sort(ages)
	return ages[len(ages)/2]
}

// The polling interval and the maximum waiting time of Calm.
const (
	calmInterval = 20 * time.Millisecond
	calmTimeout  = 10 * time.Second
)

// Calm blocks while the voters are slow to answer this leader, which happens when their machines are
// busy. Call it before each piece of work that puts load on the nodes, so that the master's own work
// does not cost it the leadership. Calm gives up after calmTimeout, assuming that such a long delay has
// another cause.
func (n *Node) Calm(ctx context.Context) {
	for end := time.Now().Add(calmTimeout); n.measureQuorumAge() > n.cfg.Timing.LeaderLease/3 && time.Now().Before(end); {
		select {
		case <-time.After(calmInterval):
		case <-ctx.Done():
			return
		}
	}
}
