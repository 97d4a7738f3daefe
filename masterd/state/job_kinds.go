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

// HasCommitted reports whether the job has committed a change. Such a commit either records the
// remaining steps in j.Step, or marks the operation as successful.
func (j *Job) HasCommitted() bool { return j.Step != "" || slices.Contains(j.OpStatus, JobSuccess) }

// IsRootRevocation reports whether actor is root on the master and all of ops revoke access. Users of
// the remote API cannot delay, cancel or undo such a job.
func IsRootRevocation(actor string, ops []json.RawMessage) bool {
	return isRootActor(actor) && len(ops) > 0 && !slices.ContainsFunc(ops, func(raw json.RawMessage) bool {
		op := opcode.ParseRequest(raw)
		return op.RAPI || !op.IsRevocation()
	})
}

// IsRootRevocation reports whether the job is a revocation by root on the master.
func (j *Job) IsRootRevocation() bool { return IsRootRevocation(j.Actor, j.Ops) }

// IsRootChange reports whether the job is a change that root on the master requested. Such jobs run in
// the order of their submission. It returns false for jobs from the remote API, for jobs that the
// cluster submitted itself, and for jobs that only verify, wait or renew the certificates of nodes.
func (j *Job) IsRootChange() bool {
	return isRootActor(j.Actor) && !j.HasOp(func(op opcode.Request) bool {
		return op.RAPI || op.AfterRemoval || op.RenewsOnlyNodeCerts() ||
			slices.Contains([]string{opcode.ClusterVerify, opcode.ClusterGrants, opcode.NodeRekey, opcode.ClusterSSHKeys}, op.ID)
	})
}

// IsProtected reports whether only root on the master may cancel or archive the job. That applies to
// revocations by root on the master, and to the key renewals that complete them.
func (j *Job) IsProtected() bool {
	return j.IsRootRevocation() || (!IsRemoteActor(j.Actor) && j.HasOp(func(op opcode.Request) bool { return op.AfterRemoval }))
}

// ListWaitingJobs returns the active jobs that actor submitted over the remote API, and that have
// changed nothing yet. It leaves out the key renewals that were queued as follow-ups to the actor's
// jobs.
func (s *State) ListWaitingJobs(actor string) (list []*Job) {
	for j := range s.ActiveJobs() {
		if j.Actor == actor && j.remote() && !j.HasCommitted() && j.Status != JobCanceling {
			list = append(list, j)
		}
	}
	return list
}

// mayUseReserve reports whether a job with the given operations may use the reserved slots of a full
// queue. These slots are for revocations, and for the key renewals that complete a revocation.
//
// Below feature level LevelVerbatim, requests over the remote API may not use the slots. At those
// levels no slot is set aside for root on the master, so remote users could take them all.
func (s *State) mayUseReserve(ops []json.RawMessage) bool {
	return s.FeatureLevel >= LevelAnswers && len(ops) > 0 && !slices.ContainsFunc(ParseRequests(ops), func(op opcode.Request) bool {
		return (!op.IsRevocation() && !op.AfterRemoval) || (op.RAPI && s.FeatureLevel < LevelVerbatim)
	})
}

// limitActive returns the number of active jobs at which the queue refuses the job c. The limit is
// higher if c revokes access.
func (c *JobSubmit) limitActive(level int) int {
	switch {
	case !c.Revokes:
		return MaxActiveJobs
	case level >= LevelVerbatim && (&Job{Ops: c.Ops}).remote():
		return MaxActiveJobs + MaxRevocations/2
	}
	return MaxActiveJobs + MaxRevocations
}

// setDrained sets whether the queue refuses new jobs, or does nothing if drained is nil. Once root on
// the master has drained the queue, DrainedByRoot stays set until the drain is lifted, even if somebody
// else repeats the drain.
func (d *draft) setDrained(drained *bool) {
	if drained == nil {
		return
	}
	d.QueueDrained = *drained
	d.DrainedByRoot = *drained && d.FeatureLevel >= LevelVerbatim && (d.DrainedByRoot || isRootActor(d.actor))
}

// CheckRemoteRoom refuses a job from the remote API if the queue is half full, to leave room for root
// on the master. This applies only below feature level LevelAnswers, where the queue has no reserved
// slots.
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
