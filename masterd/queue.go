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
	"rolekey/masterd/engine"
	"rolekey/masterd/ops"
	"rolekey/masterd/stall"
	"rolekey/masterd/state"
)

// A client that gets no answer to a job submission sends the request again, marked as a repeat. The
// original request may still be in flight, and must not submit a second job. So masterd keeps a record
// of the repeated requests, within these limits.
const (
	repeatedFor  = time.Minute // how long a repeat is recorded, in case the original request arrives late
	mostRepeated = 10000       // maximum number of recorded repeats
)

// requests tracks job submissions by requestKey, so that a request that is sent twice creates only one
// job.
type requests struct {
	mu       sync.Mutex
	running  map[string]chan struct{} // requests in progress; each channel is closed when its request ends
	repeated map[string]time.Time     // when each request was last repeated by its client
}

// requestKey returns a map key that combines a caller and the ID of its request.
func requestKey(actor, request string) string { return actor + "\x00" + request }

// repeat records that a client has resent the request with the given key.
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

// wasRepeated reports whether the request with the given key was resent within the last repeatedFor.
func (r *requests) wasRepeated(key string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	at, ok := r.repeated[key]
	return ok && time.Since(at) <= repeatedFor
}

// begin waits until no other request with the same key is in progress, and then marks this one as in
// progress. The caller must call end when it is done.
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

// jobOf returns the ID of the job that actor submitted with the given request ID, or 0 if s has no such
// job.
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

	// Check the voters' clocks in parallel with the commit, so that the check adds no round trip to a
	// revocation.
	var check task.Fanout
	var blocked error
	check.Go(func() { blocked = m.checkClocks(ctx) })
	id, err := m.commitJob(ctx, state.JobSubmit{Ops: ops, Summary: summary}, actor, request)
	check.Wait()

	if err == nil && blocked != nil {
		return 0, stall.NameWaitingJob(blocked, id)
	}
	return id, err
}

// commitJob commits job to the replicated queue, and returns its ID.
func (m *candidate) commitJob(ctx context.Context, job state.JobSubmit, actor, request string) (int64, error) {
	result, err := m.Change(ctx, state.KindJobSubmit, job, actor, request)
	if cluster.CodeOf(err) == cluster.CodeUnavailable && m.leadership.holder() == nil {
		return 0, cmp.Or(m.checkClocks(ctx), err)
	}
	if code := cluster.CodeOf(err); code != cluster.CodeNotMaster && code != cluster.CodeNoQuorum {
		return result.JobID, err
	}

	id, unknown := m.submitted(ctx, actor, request)
	if id != 0 || unknown != nil {
		cluster.MarkUnsure(ctx)
	}
	if errors.As(unknown, new(stall.Error)) {
		return 0, unknown
	}
	if unknown != nil {
		return 0, cluster.Errorf(cluster.CodeOf(unknown), "%v: %v", unknown, err).WithHint("%s", cluster.HintOf(unknown))
	}
	if id != 0 {
		return id, nil
	}

	cluster.ClearUnsure(ctx)
	if err := cmp.Or(m.checkClocks(ctx), m.Ready()); err != nil {
		return 0, err
	}
	return 0, cluster.Errorf(cluster.CodeUnavailable, "the master has not taken the job: %v", err).WithHint("%s", cmp.Or(cluster.HintOf(err), "try again"))
}

// submittedLimit is the timeout for finding out whether an interrupted job submission was committed.
const submittedLimit = 5 * time.Second

// Submitted implements rapi.Backend.
func (d *Daemon) Submitted(ctx context.Context, actor, request string) (int64, error) {
	m, err := d.running()
	if err != nil {
		return 0, err
	}
	d.submits.repeat(requestKey(actor, request))
	return m.submitted(ctx, actor, request)
}

// submitted finds out whether the given request has created a job. It waits until every entry now in
// this node's raft log is either committed or overwritten. It then returns the job's ID, or 0 if the
// cluster does not have the job.
func (m *candidate) submitted(ctx context.Context, actor, request string) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, submittedLimit)
	defer cancel()

	if m.node.Leads() {
		_ = m.node.Barrier(ctx) // waits for earlier log entries; an error means that another node leads
	}
	for end := m.node.End(); !m.node.Passed(end); {
		if task.Pause(ctx, electionPoll, nil) != nil {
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
	if err := ops.Cancelable(m.node.State(), id); err != nil {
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

// DrainQueue implements rapi.Backend. It commits the change directly instead of submitting a job,
// because a drained queue accepts no jobs. Jobs that the cluster creates itself still run.
func (d *Daemon) DrainQueue(ctx context.Context, drained bool, actor, request string) error {
	m, err := d.running()
	if err != nil {
		return err
	}
	_, err = m.Change(ctx, state.KindClusterChange, state.ClusterChange{QueueDrained: &drained}, actor, request)
	return err
}

// checkQueue returns an error if the queue does not accept a job with the operations in bodies from
// actor, for example because it is drained.
func (m *candidate) checkQueue(bodies []json.RawMessage, actor string) error {
	s := m.node.State()
	if state.IsSyncDemotion(actor, state.ParseRequests(bodies)) {
		// Accept a demotion that is copied from Ganeti even if Rolekey's queue is drained. The user who
		// demoted the node in Ganeti cannot undrain this queue.
		return nil
	}
	revokes := state.IsRootRevocation(actor, bodies)
	if s.QueueDrained && !ops.PassesDrain(bodies) && (s.DrainedByRoot || !revokes) {
		return cluster.Errorf(cluster.CodeQueueDrained, "Job queue is drained, cannot submit").
			WithHint("gnt-cluster queue undrain makes it take jobs again")
	}
	return s.CheckRemoteRoom(actor)
}
