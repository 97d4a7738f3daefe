package state

import (
	"encoding/json"
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
)

// ParseRequests reads the operations of a job.
func ParseRequests(ops []json.RawMessage) []opcode.Request {
	list := make([]opcode.Request, len(ops))
	for i, op := range ops {
		list[i] = opcode.ParseRequest(op)
	}
	return list
}

// HasOp reports whether any operation of the job satisfies the condition.
func (j *Job) HasOp(match func(opcode.Request) bool) bool {
	return slices.ContainsFunc(j.Ops, func(op json.RawMessage) bool { return match(opcode.ParseRequest(op)) })
}

// HasCommitted reports whether the job has committed a change: its commit notes the steps
// that are left, or that the operation has succeeded.
func (j *Job) HasCommitted() bool { return j.Step != "" || slices.Contains(j.OpStatus, JobSuccess) }

// IsRootRevocation reports whether these operations of an actor are a revocation by root on the
// master. The remote API cannot hold up, cancel or undo such a job.
func IsRootRevocation(actor string, ops []json.RawMessage) bool {
	return isRootActor(actor) && len(ops) > 0 && !slices.ContainsFunc(ops, func(raw json.RawMessage) bool {
		op := opcode.ParseRequest(raw)
		return op.RAPI || !op.IsRevocation()
	})
}

// IsRootRevocation reports whether the job is a revocation by root on the master.
func (j *Job) IsRootRevocation() bool { return IsRootRevocation(j.Actor, j.Ops) }

// IsRootChange reports whether root on the master asked for the job to change something. Such
// jobs keep their order. The others come from the remote API, only verify, wait or renew the
// certificates of nodes, or were submitted by the cluster itself.
func (j *Job) IsRootChange() bool {
	return isRootActor(j.Actor) && !j.HasOp(func(op opcode.Request) bool {
		return op.RAPI || op.AfterRemoval || op.RenewsOnlyNodeCerts() ||
			slices.Contains([]string{opcode.ClusterVerify, opcode.ClusterGrants, opcode.NodeRekey, opcode.ClusterSSHKeys}, op.ID)
	})
}

// IsProtected reports whether only root on the master may cancel or archive the job: root's
// revocations, and the renewals that complete them.
func (j *Job) IsProtected() bool {
	return j.IsRootRevocation() || (!IsRemoteActor(j.Actor) && j.HasOp(func(op opcode.Request) bool { return op.AfterRemoval }))
}

// ListWaitingJobs returns the jobs that an actor submitted over the remote API, and that have
// changed nothing yet. It leaves out the renewals that follow the actor's jobs.
func (s *State) ListWaitingJobs(actor string) (list []*Job) {
	for j := range s.ActiveJobs() {
		if j.Actor == actor && j.remote() && !j.HasCommitted() && j.Status != JobCanceling {
			list = append(list, j)
		}
	}
	return list
}

// mayUseReserve reports whether a full queue takes these operations: revocations, and the
// renewals that complete them. Below LevelVerbatim replicas do not keep a part of the reserve
// for root, so the remote API gets none of it.
func (s *State) mayUseReserve(ops []json.RawMessage) bool {
	return s.FeatureLevel >= LevelAnswers && len(ops) > 0 && !slices.ContainsFunc(ParseRequests(ops), func(op opcode.Request) bool {
		return (!op.IsRevocation() && !op.AfterRemoval) || (op.RAPI && s.FeatureLevel < LevelVerbatim)
	})
}

// limitActive returns how many jobs may be active when this one is submitted.
func (c *JobSubmit) limitActive(level int) int {
	switch {
	case !c.Revokes:
		return MaxActiveJobs
	case level >= LevelVerbatim && (&Job{Ops: c.Ops}).remote():
		return MaxActiveJobs + MaxRevocations/2
	}
	return MaxActiveJobs + MaxRevocations
}

// setDrained sets whether the queue refuses new jobs. A drain by root stays root's until
// somebody ends it.
func (d *draft) setDrained(drained *bool) {
	if drained == nil {
		return
	}
	d.QueueDrained = *drained
	d.DrainedByRoot = *drained && d.FeatureLevel >= LevelVerbatim && (d.DrainedByRoot || isRootActor(d.actor))
}

// CheckRemoteRoom keeps places in the queue for root at the levels at which it has no reserve.
func (s *State) CheckRemoteRoom(actor string) error {
	if active := len(s.index.active); s.FeatureLevel < LevelAnswers && IsRemoteActor(actor) && active >= MaxActiveJobs/2 {
		return queueFull(active)
	}
	return nil
}

func queueFull(active int) error {
	return cluster.Errorf(cluster.CodeBusy, "%d jobs are queued or running, the most there may be", active).
		WithHint("Wait for some of them, or cancel some: gnt-job list")
}
