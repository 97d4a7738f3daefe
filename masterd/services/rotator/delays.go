package rotator

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/services/rotation"
)

// delays tracks how long the CA rotations have waited for each demoted node.
type delays struct {
	began time.Time // when this master started tracking the waiting times
	nodes map[cluster.NodeID]delay
}

type delay struct {
	lost  time.Time // when the node was demoted
	sum   time.Duration
	since time.Time // start of the current wait (not yet added to delay.sum); zero if not waiting
}

func (d delay) sumUntil(now time.Time) time.Duration {
	if d.since.IsZero() {
		return d.sum
	}
	return d.sum + max(0, now.Sub(d.since))
}

// follow updates d to hold one timer for each node's most recent demotion. All time between the
// demotion and this master's start is counted as waiting time, so that a failover never gives a node
// extra time.
func (d *delays) follow(in *rotation.Input) {
	if d.began.IsZero() {
		d.began = in.Now
	}
	next := map[cluster.NodeID]delay{}
	for id, lost := range listLastLosses(in) {
		next[id] = d.nodes[id]
		if !next[id].lost.Equal(lost) {
			next[id] = delay{lost: lost, sum: max(0, d.began.Sub(lost))}
		}
	}
	d.nodes = next
}

func listLastLosses(in *rotation.Input) map[cluster.NodeID]time.Time {
	last := map[cluster.NodeID]time.Time{}
	if in.State.Grants == nil {
		return last
	}

	for i := range in.State.Grants.Authorities {
		record, _ := in.FindRotation(&in.State.Grants.Authorities[i])
		for _, l := range record.Lost {
			if l.Time.After(last[l.Node]) {
				last[l.Node] = l.Time
			}
		}
	}
	return last
}

// charge starts or continues the wait timers of the given nodes, which are delaying a rotation. It
// pauses the timers of all other nodes.
func (d *delays) charge(delaying []cluster.NodeID, now time.Time) {
	for id, was := range d.nodes {
		next := delay{lost: was.lost, sum: was.sumUntil(now)}
		if slices.Contains(delaying, id) {
			next.since = now
		}
		d.nodes[id] = next
	}
}

func (d *delays) list(now time.Time) map[cluster.NodeID]time.Duration {
	waited := make(map[cluster.NodeID]time.Duration, len(d.nodes))
	for id, delay := range d.nodes {
		waited[id] = delay.sumUntil(now)
	}
	return waited
}
