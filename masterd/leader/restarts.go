package leader

import (
	"context"
	"maps"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/services/restarts"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Limits for querying the nodes about the state of a systemd unit.
const (
	unitsAtOnce = 128
	unitTimeout = 3 * time.Second // timeout for the query to one node
	// unitAge is how long a cached unit state may be used to refuse a restart. The cache keeps the
	// retries of waiting nodes from multiplying the queries. In a large cluster, the limit is
	// unitAgePerNode times the number of nodes.
	unitAge        = 250 * time.Millisecond
	unitAgePerNode = 20 * time.Millisecond
)

// restartQueues holds the restart queue of each systemd unit, by unit name.
type restartQueues struct {
	mu    sync.Mutex
	units map[string]*restartQueue
}

// restartQueue serializes the decisions about which node may restart one systemd unit next.
type restartQueue struct {
	deciding chan struct{} // lock that guards the other fields
	restarts.Queue
	seen  map[cluster.NodeID]restarts.Status
	asked map[cluster.NodeID]time.Time // when each node's unit state was last fetched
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

// GiveRestartPermit decides whether node may restart a systemd unit now. A
// granted permit is committed before the reply is sent, so it survives a change of master.
func (l *Leader) GiveRestartPermit(ctx context.Context, node cluster.NodeID, req rpc.RestartTurnRequest) (rpc.RestartTurnReply, error) {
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
	r := q.NoteRequest(s.State.FindRestarts(s.Unit).Permit, node, req.Urgent, s.Now)
	reply, err := l.decideRestart(ctx, q, s, r)
	if _, isTaken := s.CheckPermit(r); reply.Blocked && !isTaken && l.rotator.ClaimLastPermit(node, s.Unit) {
		r.Urgent = true
		reply, err = l.decideRestart(ctx, q, s, r)
	}
	if err != nil || !reply.Granted {
		return reply, err
	}

	q.NotePermit(node, l.now())
	if _, _, err := l.Change(ctx, state.KindRestartPermit, s.PlanPermit(node), state.Meta{Actor: selfActor, RequestID: rpc.NewRequestID()}); err != nil {
		return rpc.RestartTurnReply{}, err
	}
	return reply, nil
}

// decideRestart decides whether to grant the restart request r. A refusal may be based on recently
// cached unit states, so that as few nodes as possible are queried. The request is granted only after a
// new query of all nodes concerned.
func (l *Leader) decideRestart(ctx context.Context, q *restartQueue, s restarts.Situation, r restarts.Request) (rpc.RestartTurnReply, error) {
	if err := l.askUnit(ctx, q, s.Unit, q.selectOutdated(s.ListHolder(), l.now())); err != nil {
		return rpc.RestartTurnReply{}, err
	}
	if refusal, refused := s.CheckPermit(r); refused {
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

// selectOutdated returns those of the given nodes whose cached unit state is too old to be used, even
// for refusing a restart.
func (q *restartQueue) selectOutdated(nodes []cluster.NodeID, now time.Time) (outdated []cluster.NodeID) {
	limit := max(unitAge, time.Duration(len(nodes))*unitAgePerNode)
	for _, id := range nodes {
		if now.Sub(q.asked[id]).Abs() >= limit {
			outdated = append(outdated, id)
		}
	}
	return outdated
}

// askUnit queries nodes for the state of the systemd unit, and caches the answers in q.
func (l *Leader) askUnit(ctx context.Context, q *restartQueue, unit string, nodes []cluster.NodeID) error {
	found := task.Map(nodes, unitsAtOnce, func(id cluster.NodeID) restarts.Status { return l.fetchUnitStatus(ctx, id, unit) })
	if ctx.Err() != nil {
		// Cache nothing: calls that failed because ctx is done show nothing about the nodes.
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
	report, err := l.cfg.Nodes.AwaitGrants(ctx, node, rpc.GrantsSettleRequest{Units: unit})
	if err != nil {
		return restarts.Status{}
	}
	return restarts.ReadStatus(&report, unit)
}
