package restarts

import (
	"maps"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// Restart permits are rate-limited, because each one costs a raft commit. A node
// may get a burst of sparePermits permits for a unit, and then one per permitInterval.
const (
	sparePermits   = 20
	permitInterval = 30 * time.Second
)

// urgentRequestTTL is how long an urgent restart request stays in effect after the node last repeated it.
const urgentRequestTTL = 2 * time.Minute

// Queue is the master's in-memory record of the requests to restart one unit. Safety does not depend on
// it, so a new master starts with an empty Queue.
type Queue struct {
	// paidUntil implements the rate limit for restarts. Whenever a node gets a restart permit for the
	// unit, the node's entry moves forward by permitInterval.
	paidUntil map[cluster.NodeID]time.Time

	holder cluster.NodeID // the node whose restart permit the urgent requests are waiting for
	first  time.Time      // when the first of the waiting urgent requests arrived
	last   time.Time
}

// IsExhausted reports whether node has reached its rate limit for restarts of the unit.
func (q *Queue) IsExhausted(node cluster.NodeID, now time.Time) bool {
	ahead := q.paidUntil[node].Sub(now)
	// A value above the upper bound means that the clock was set back, and must not block the node.
	return ahead > (sparePermits-1)*permitInterval && ahead <= sparePermits*permitInterval
}

// NotePermit counts a granted restart permit against node's rate limit.
func (q *Queue) NotePermit(node cluster.NodeID, now time.Time) {
	maps.DeleteFunc(q.paidUntil, func(_ cluster.NodeID, t time.Time) bool {
		return !t.After(now) || t.Sub(now) > sparePermits*permitInterval
	})
	if q.paidUntil == nil {
		q.paidUntil = map[cluster.NodeID]time.Time{}
	}
	from, ok := q.paidUntil[node]
	if !ok {
		from = now
	}
	q.paidUntil[node] = from.Add(permitInterval)
}

// NoteRequest records that node has asked for permission to restart the unit, and returns the Request
// to pass to Situation.Decide. permit is the unit's current restart permit.
func (q *Queue) NoteRequest(permit state.RestartPermit, node cluster.NodeID, urgent bool, now time.Time) Request {
	if q.holder != permit.Node || now.Sub(q.last).Abs() > urgentRequestTTL {
		q.holder = permit.Node
		q.first = time.Time{}
	}
	if urgent && node != permit.Node {
		q.last = now
		if q.first.IsZero() {
			q.first = now
		}
	}
	return Request{Node: node, Urgent: urgent, Contested: !q.first.IsZero() && now.Sub(q.first) >= PermitLimit}
}
