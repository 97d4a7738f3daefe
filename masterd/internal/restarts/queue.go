package restarts

import (
	"maps"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// Each turn is a commit. A node gets spareTurns turns for a unit in a row, and then one in each
// turnInterval.
const (
	spareTurns   = 20
	turnInterval = 30 * time.Second
)

// urgentPatience is how long an urgent request counts after it was last repeated.
const urgentPatience = 2 * time.Minute

// Queue is what a master remembers of the requests for one unit. Safety does not depend on it, so
// the next master begins with an empty one.
type Queue struct {
	paidUntil map[cluster.NodeID]time.Time // advances by turnInterval with each turn
	holder    cluster.NodeID               // for whom urgent requests wait
	first     time.Time                    // of those requests
	last      time.Time
}

// IsExhausted reports whether a node has had too many turns lately.
func (q *Queue) IsExhausted(node cluster.NodeID, now time.Time) bool {
	ahead := q.paidUntil[node].Sub(now)
	return ahead > (spareTurns-1)*turnInterval && ahead <= spareTurns*turnInterval // more: the clock was set back
}

// NoteTurn counts a turn.
func (q *Queue) NoteTurn(node cluster.NodeID, now time.Time) {
	maps.DeleteFunc(q.paidUntil, func(_ cluster.NodeID, t time.Time) bool {
		return !t.After(now) || t.Sub(now) > spareTurns*turnInterval
	})
	if q.paidUntil == nil {
		q.paidUntil = map[cluster.NodeID]time.Time{}
	}
	from, ok := q.paidUntil[node]
	if !ok {
		from = now
	}
	q.paidUntil[node] = from.Add(turnInterval)
}

// NoteRequest records a request, and returns it as Decide takes it.
func (q *Queue) NoteRequest(turn state.RestartTurn, node cluster.NodeID, urgent bool, now time.Time) Request {
	if q.holder != turn.Node || now.Sub(q.last).Abs() > urgentPatience {
		q.holder = turn.Node
		q.first = time.Time{}
	}
	if urgent && node != turn.Node {
		q.last = now
		if q.first.IsZero() {
			q.first = now
		}
	}
	return Request{Node: node, Urgent: urgent, Contested: !q.first.IsZero() && now.Sub(q.first) >= TurnLimit}
}
