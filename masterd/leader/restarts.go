package leader

import (
	"context"
	"maps"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/internal/restarts"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Limits of the requests about the state of a unit.
const (
	unitsAtOnce = 128
	unitTimeout = 3 * time.Second // for one node
	// A refusal may rest on answers of this age, so that waiting nodes do not multiply the requests.
	unitAge        = 250 * time.Millisecond
	unitAgePerNode = 20 * time.Millisecond
)

// restartQueues has the queue of each unit.
type restartQueues struct {
	mu    sync.Mutex
	units map[string]*restartQueue
}

// restartQueue serializes the decisions about one unit.
type restartQueue struct {
	deciding chan struct{} // held while the other fields are used
	restarts.Queue
	seen  map[cluster.NodeID]restarts.Status
	asked map[cluster.NodeID]time.Time // when the request for seen ended
}

func (r *restartQueues) findQueue(st *state.State, unit string) *restartQueue {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.units[unit] == nil {
		maps.DeleteFunc(r.units, func(name string, _ *restartQueue) bool { return !st.RestartsUnit(name) })
		if r.units == nil {
			r.units = map[string]*restartQueue{}
		}
		r.units[unit] = &restartQueue{deciding: make(chan struct{}, 1), seen: map[cluster.NodeID]restarts.Status{}, asked: map[cluster.NodeID]time.Time{}}
	}
	return r.units[unit]
}

// GiveRestartTurn answers a node that wants to restart a unit. A turn is committed before the node
// learns of it, so it holds after a failover.
func (l *Leader) GiveRestartTurn(ctx context.Context, node cluster.NodeID, req rpc.RestartTurnRequest) (rpc.RestartTurnReply, error) {
	req.Unit = restarts.QualifyUnit(req.Unit)
	st := l.cfg.Raft.State()
	if err := st.CheckRestart(node, req.Unit); err != nil {
		return rpc.RestartTurnReply{}, err
	}

	q := l.restarts.findQueue(st, req.Unit)
	select {
	case q.deciding <- struct{}{}:
		defer func() { <-q.deciding }()
	case <-ctx.Done():
		return rpc.RestartTurnReply{}, context.Cause(ctx)
	}

	if q.IsExhausted(node, l.now()) {
		return rpc.RestartTurnReply{Reason: "this node has had many turns lately"}, nil
	}

	s := restarts.Situation{State: l.cfg.Raft.State(), Unit: req.Unit, Seen: q.seen, Now: l.now()}
	r := q.NoteRequest(s.State.FindRestarts(s.Unit).Turn, node, req.Urgent, s.Now)
	reply, err := l.decideRestart(ctx, q, s, r)
	if _, isTaken := s.CheckTurn(r); reply.Blocked && !isTaken && l.rotator.ClaimLastTurn(node, s.Unit) {
		r.Urgent = true
		reply, err = l.decideRestart(ctx, q, s, r)
	}
	if err != nil || !reply.Granted {
		return reply, err
	}

	q.NoteTurn(node, l.now())
	if _, _, err := l.Change(ctx, state.KindRestartTurn, s.PlanTurn(node), state.Meta{Actor: selfActor, RequestID: rpc.NewRequestID()}); err != nil {
		return rpc.RestartTurnReply{}, err
	}
	return reply, nil
}

// decideRestart asks as few nodes as a refusal needs. A turn rests on new answers of all.
func (l *Leader) decideRestart(ctx context.Context, q *restartQueue, s restarts.Situation, r restarts.Request) (rpc.RestartTurnReply, error) {
	if err := l.askUnit(ctx, q, s.Unit, q.selectOutdated(s.ListHolder(), l.now())); err != nil {
		return rpc.RestartTurnReply{}, err
	}
	if refusal, refused := s.CheckTurn(r); refused {
		return refusal, nil
	}
	all := s.ListNodes()
	if len(q.selectOutdated(all, l.now())) == 0 {
		if reply := s.Decide(r); !reply.Granted {
			return reply, nil
		}
	}
	if err := l.askUnit(ctx, q, s.Unit, all); err != nil {
		return rpc.RestartTurnReply{}, err
	}
	return s.Decide(r), nil
}

// selectOutdated returns the nodes whose last answer is too old even for a refusal.
func (q *restartQueue) selectOutdated(nodes []cluster.NodeID, now time.Time) (outdated []cluster.NodeID) {
	limit := max(unitAge, time.Duration(len(nodes))*unitAgePerNode)
	for _, id := range nodes {
		if now.Sub(q.asked[id]).Abs() >= limit {
			outdated = append(outdated, id)
		}
	}
	return outdated
}

// askUnit asks nodes for the state of a unit, and notes the answers in the queue.
func (l *Leader) askUnit(ctx context.Context, q *restartQueue, unit string, nodes []cluster.NodeID) error {
	found := task.Map(nodes, unitsAtOnce, func(id cluster.NodeID) restarts.Status { return l.fetchUnitStatus(ctx, id, unit) })
	if ctx.Err() != nil { // the caller has left: that says nothing about the nodes
		return context.Cause(ctx)
	}
	for i, id := range nodes {
		q.seen[id] = found[i]
		q.asked[id] = l.now()
	}
	return nil
}

func (l *Leader) fetchUnitStatus(ctx context.Context, node cluster.NodeID, unit string) restarts.Status {
	ctx, cancel := slack.WithTimeout(ctx, unitTimeout)
	defer cancel()
	report, err := l.cfg.Nodes.GrantsSettle(ctx, node, rpc.GrantsSettleRequest{Units: unit})
	if err != nil {
		return restarts.Status{}
	}
	return restarts.ReadStatus(&report, unit)
}
