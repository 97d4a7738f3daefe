package masterd

import (
	"context"
	"encoding/json"
	"sync"

	"rolekey/cluster"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/leader"
	"rolekey/masterd/state"
)

// rootDrain remembers that root has drained the queue. The state stores that only from
// state.LevelVerbatim on. Below it, the next master does not know who drained the queue, and
// takes root's revocations.
type rootDrain struct {
	mu     sync.Mutex
	during *leader.Leader // the term of office in which root drained it; nil: root has not
}

// DrainQueue implements rapi.Backend. It commits at once instead of submitting a job,
// because a drained queue takes no jobs. Jobs of the cluster itself still run.
func (d *Daemon) DrainQueue(ctx context.Context, drained bool, actor, request string) error {
	m, err := d.running()
	if err != nil {
		return err
	}
	if !drained { // first, because a commit whose answer is lost may still take effect
		m.drain.set(nil)
	}
	_, err = m.Change(ctx, state.KindClusterChange, state.ClusterChange{QueueDrained: &drained}, actor, request)
	if err == nil && drained && !state.IsRemoteActor(actor) {
		m.drain.set(m.office.holder())
	}
	return err
}

func (r *rootDrain) set(during *leader.Leader) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.during = during
}

func (r *rootDrain) isSet(during *leader.Leader) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return during != nil && r.during == during
}

// checkQueue returns why the queue refuses a job, or nil.
func (m *candidate) checkQueue(bodies []json.RawMessage, actor string) error {
	s := m.node.State()
	if state.IsSyncDemotion(actor, state.ParseRequests(bodies)) {
		return nil // whoever demotes the node in Ganeti cannot end a drain here
	}
	revokes := state.IsRootRevocation(actor, bodies)
	byRoot := s.DrainedByRoot || s.FeatureLevel < state.LevelVerbatim && m.drain.isSet(m.office.holder())
	if s.QueueDrained && !ops.PassesDrain(bodies) && (byRoot || !revokes) {
		return cluster.Errorf(cluster.CodeQueueDrained, "Job queue is drained, cannot submit").
			WithHint("gnt-cluster queue undrain makes it take jobs again")
	}
	return s.CheckRemoteRoom(actor)
}
