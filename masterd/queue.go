package masterd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/internal/stall"
	"rolekey/masterd/internal/voterclocks"
	"rolekey/masterd/leader"
	"rolekey/masterd/state"
)

// A client that gets no answer sends its request again, and marks it as repeated. The first one may
// still be on its way, and must not submit a second job.
const (
	repeatedFor  = time.Minute // how long the first one may take
	mostRepeated = 10000       // requests that are remembered
)

// requests are those that submit jobs.
type requests struct {
	mu       sync.Mutex
	running  map[string]chan struct{} // closed at the end
	repeated map[string]time.Time     // when the client sent them again
}

// requestKey names a request of one caller.
func requestKey(actor, request string) string { return actor + "\x00" + request }

// repeat notes that a client has sent a request again.
func (r *requests) repeat(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.repeated, func(_ string, at time.Time) bool { return time.Since(at) > repeatedFor })
	if r.repeated == nil {
		r.repeated = map[string]time.Time{}
	}
	if len(r.repeated) < mostRepeated {
		r.repeated[key] = time.Now()
	}
}

// wasRepeated reports whether the client has sent a request again.
func (r *requests) wasRepeated(key string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	at, ok := r.repeated[key]
	return ok && time.Since(at) <= repeatedFor
}

// begin waits until the same request is not being carried out.
func (r *requests) begin(ctx context.Context, key string) (end func(), err error) {
	for {
		r.mu.Lock()
		other := r.running[key]
		if other == nil {
			ended := make(chan struct{})
			if r.running == nil {
				r.running = map[string]chan struct{}{}
			}
			r.running[key] = ended
			r.mu.Unlock()

			return func() {
				r.mu.Lock()
				defer r.mu.Unlock()
				delete(r.running, key)
				close(ended)
			}, nil
		}
		r.mu.Unlock()

		select {
		case <-other:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// jobOf returns the job that a request has submitted, or 0.
func jobOf(s *state.State, actor, request string) int64 {
	for _, j := range s.Jobs {
		if j.RequestID == request && j.Actor == actor {
			return j.ID
		}
	}
	return 0
}

// Submit implements rapi.Backend. If this node loses leadership while it commits the
// job, Submit waits until it is known whether the cluster has the job.
func (d *Daemon) Submit(ctx context.Context, ops []json.RawMessage, summary []string, actor, request string) (int64, error) {
	m, err := d.running()
	if err != nil {
		return 0, err
	}
	if err := m.checkQueue(ops, actor); err != nil {
		return 0, err
	}

	key := requestKey(actor, request)
	end, err := d.submits.begin(ctx, key)
	if err != nil {
		return 0, err
	}
	defer end()

	if d.submits.wasRepeated(key) {
		if id := jobOf(m.node.State(), actor, request); id != 0 {
			return id, nil
		}
	}

	// The clocks are read during the commit, so that a revocation takes no further round trip.
	var check task.Fanout
	var blocked error
	check.Go(func() { blocked = m.checkClocks(ctx) })
	id, err := m.commitJob(ctx, state.JobSubmit{Ops: ops, Summary: summary}, actor, request)
	check.Wait()

	if err == nil && blocked != nil {
		return 0, voterclocks.NameWaitingJob(blocked, id)
	}
	return id, err
}

// commitJob adds a job to the queue, and returns its number.
func (m *candidate) commitJob(ctx context.Context, job state.JobSubmit, actor, request string) (int64, error) {
	result, err := m.Change(ctx, state.KindJobSubmit, job, actor, request)
	if cluster.CodeOf(err) == cluster.CodeUnavailable && m.office.holder() == nil {
		return 0, cmp.Or(m.checkClocks(ctx), err)
	}
	if code := cluster.CodeOf(err); code != cluster.CodeNotMaster && code != cluster.CodeNoQuorum {
		return result.JobID, err
	}
	id, unknown := m.submitted(ctx, actor, request)
	if errors.As(unknown, new(stall.Error)) {
		return 0, unknown
	}
	if unknown != nil {
		return 0, cluster.Errorf(cluster.CodeOf(unknown), "%v: %v", unknown, err).WithHint("%s", cluster.HintOf(unknown))
	}
	if id != 0 {
		return id, nil
	}
	if err := cmp.Or(m.checkClocks(ctx), m.Ready()); err != nil {
		return 0, err
	}
	return 0, cluster.Errorf(cluster.CodeUnavailable, "the master has not taken the job: %v", err).WithHint("%s", cmp.Or(cluster.HintOf(err), "try again"))
}

// submittedLimit bounds the search for a job that may have been submitted.
const submittedLimit = 5 * time.Second

// Submitted implements rapi.Rememberer.
func (d *Daemon) Submitted(ctx context.Context, actor, request string) (int64, error) {
	m, err := d.running()
	if err != nil {
		return 0, err
	}
	d.submits.repeat(requestKey(actor, request))
	return m.submitted(ctx, actor, request)
}

// submitted waits until each entry that this node wrote into the log is either committed
// or replaced, and returns the ID of the job, or 0 if the cluster does not have it.
func (m *candidate) submitted(ctx context.Context, actor, request string) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, submittedLimit)
	defer cancel()
	if m.node.Leads() {
		_ = m.node.Barrier(ctx) // waits for earlier entries; if it fails, another node leads
	}
	for end := m.node.End(); !m.node.Passed(end); {
		if task.Pause(ctx, electionLook) != nil {
			if report := m.findStall(); report != nil {
				return 0, report.Refuse("the job may still run later, so see gnt-job list after the repair")
			}
			return 0, cluster.Errorf(cluster.CodeUnavailable, "it is not known yet whether the job was submitted").
				WithHint("when the cluster has a master again, see gnt-job list there before you repeat the command")
		}
	}
	return jobOf(m.node.State(), actor, request), nil
}

// Cancel implements rapi.Backend.
func (d *Daemon) Cancel(ctx context.Context, id int64, actor, request string) error {
	m, err := d.running()
	if err != nil {
		return err
	}
	if err := engine.Cancelable(m.node.State(), id); err != nil {
		return err
	}
	_, err = m.Change(ctx, state.KindJobUpdate, engine.CancelingUpdate(id), actor, request)
	return err
}

// Archive implements rapi.Backend.
func (d *Daemon) Archive(ctx context.Context, ids []int64, actor, request string) error {
	m, err := d.running()
	if err != nil {
		return err
	}
	_, err = m.Change(ctx, state.KindJobArchive, state.JobArchive{IDs: ids}, actor, request)
	return err
}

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
	byRoot := s.DrainedByRoot || (s.FeatureLevel < state.LevelVerbatim && m.drain.isSet(m.office.holder()))
	if s.QueueDrained && !ops.PassesDrain(bodies) && (byRoot || !revokes) {
		return cluster.Errorf(cluster.CodeQueueDrained, "Job queue is drained, cannot submit").
			WithHint("gnt-cluster queue undrain makes it take jobs again")
	}
	return s.CheckRemoteRoom(actor)
}
