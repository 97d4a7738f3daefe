package consensus

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// noteAnswer records the time of a server's last answer.
func (t *Transport) noteAnswer(id raft.ServerID) {
	t.matchMu.Lock()
	defer t.matchMu.Unlock()
	t.answered[id] = time.Now()
}

// measureQuorumAge returns how long ago a majority of the voters answered this leader. The leader
// loses its leadership when this reaches Timing.LeaderLease.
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

// Pause and time limit of Calm.
const (
	calmPause = 20 * time.Millisecond
	calmLimit = 10 * time.Second
)

// Calm waits while the voters answer late, which happens when the machines are busy. Call
// it before each piece of work that keeps nodes busy, so that the master does not lose
// its leadership because of its own work. It gives up after calmLimit, because then the delay
// has another cause.
func (n *Node) Calm(ctx context.Context) {
	for end := time.Now().Add(calmLimit); n.measureQuorumAge() > n.cfg.Timing.LeaderLease/3 && time.Now().Before(end); {
		select {
		case <-time.After(calmPause):
		case <-ctx.Done():
			return
		}
	}
}
