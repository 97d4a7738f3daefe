package masterd

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/consensus"
	"rolekey/masterd/internal/voterclocks"
	"rolekey/masterd/state"
)

// Ready implements keyserver.Master. If this node is not the master, the error names the
// one that raft knows.
func (m *candidate) Ready() error {
	if m.office.holder() != nil {
		return nil
	}
	if id, _, err := consensus.ParseServerID(m.node.Leader()); err == nil && id != m.self.UUID {
		name := id.String()
		if n := m.self.NameOf(id); n != "" {
			name = string(n)
		}
		e := cluster.Errorf(cluster.CodeNotMaster, "this node is not the master; the master is %s", name).WithHint("run the command on %s", name)
		e.Node = name
		return e
	}
	if m.settling() {
		return cluster.Errorf(cluster.CodeUnavailable, "a master is being elected").WithHint("try again in a moment")
	}
	return m.orLocked(cluster.Errorf(cluster.CodeNoQuorum, "there is no master at present: a majority of the voters must be up to elect one").
		WithHint("try again in a few seconds; gnt-cluster getmaster tells who was master last"))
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
			return 0, cluster.Errorf(cluster.CodeUnavailable, "it is not known yet whether the job was submitted").
				WithHint("when the cluster has a master again, see gnt-job list there before you repeat the command")
		}
	}
	return jobOf(m.node.State(), actor, request), nil
}
