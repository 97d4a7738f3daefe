package ops

import (
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// Call declares an operation that runs without a job and is carried out by a dedicated method of
// rapi.Backend. R is the request type. Each of the function fields may be nil.
type Call[R any] struct {
	Info

	// Validate returns an error if the request is invalid regardless of the cluster state.
	Validate func(R) error
	// Check returns an error if the given state does not allow the request. CheckRemote is an
	// additional check for requests that came over the network.
	Check, CheckRemote func(*state.State, R) error
	// CheckSync is an additional check for requests from "rolekey ganeti sync", which must also pass
	// CheckRemote.
	CheckSync func(*state.State, R) error
}

func declareCall[R any](c Call[R]) *Call[R] {
	c.Info = declareDirect(c.Info)
	return &c
}

// CheckInput returns an error if req is invalid regardless of the cluster state.
func (c *Call[R]) CheckInput(req R) error {
	if c.Validate == nil {
		return nil
	}
	return c.Validate(req)
}

// CheckState returns an error if state s does not allow req. remote is true if the request came over
// the network.
func (c *Call[R]) CheckState(s *state.State, req R, remote bool) (err error) {
	if c.Check != nil {
		err = c.Check(s, req)
	}
	if err == nil && remote && c.CheckRemote != nil {
		err = c.CheckRemote(s, req)
	}
	return err
}

// QueueDrain is the operation that sets whether the queue refuses new jobs.
var QueueDrain = declareCall(Call[wire.Queue]{
	Info: drainRecord.attachTo(Info{ID: "QUEUE_DRAIN", Needs: Needs{Permission: cluster.PermissionWrite}, OverRAPI: true}),
})

// JobCancel is the operation that requests the cancellation of the job with the given ID. Its audit log
// entry is written when that job has ended.
var JobCancel = declareCall(Call[int64]{
	Info: Info{
		ID:            "JOB_CANCEL",
		Needs:         Needs{Permission: cluster.PermissionWrite},
		OverRAPI:      true,
		ForGanetiSync: true,
		Kind:          state.KindJobUpdate,
		Act:           audit.JobCanceled,
	},
	CheckSync:   checkSyncCancellation,
	CheckRemote: func(s *state.State, id int64) error { return checkUnprotected(s, "cancel", id) },
})

// Cancelable returns nil if job id can still be canceled, and otherwise an error that explains why not.
func Cancelable(s *state.State, id int64) error {
	switch j := s.Jobs[id]; {
	case j == nil:
		return cluster.Errorf(cluster.CodeNotFound, "Job %d not found", id)
	case !j.Status.Ended() && HasTrait(j, RollsBack):
		// A key renewal can be canceled even after its commit: it rolls back to the old keys if that is
		// still possible.
		return nil
	case j.Status.Ended() || j.HasCommitted():
		return cluster.Errorf(cluster.CodeConflict, "Job %d is no longer waiting in the queue", id)
	}
	return nil
}

// maxAge is the largest job age that an archive request may specify.
const maxAge = 100 * 365 * 24 * time.Hour

// JobArchive is the operation that removes finished jobs from the state.
var JobArchive = declareCall(Call[wire.Archive]{
	Info: archiveRecord.attachTo(Info{ID: "JOB_ARCHIVE", Needs: Needs{Permission: cluster.PermissionWrite}, OverRAPI: true}),
	Validate: func(r wire.Archive) error {
		if (r.AgeSeconds == nil) == (len(r.IDs) == 0) {
			return RefuseInput("Either ids or age_seconds must be given")
		}
		if age := r.AgeSeconds; age != nil && (*age < 0 || *age > int64(maxAge/time.Second)) {
			return RefuseInput("Invalid value for age_seconds")
		}
		return nil
	},
	CheckRemote: func(s *state.State, r wire.Archive) error { return checkUnprotected(s, "archive", r.IDs...) },
})

// checkUnprotected returns an error if a remote caller may not cancel or archive one of the given jobs.
// Revocations by root on the master are protected, and so are unfinished demotions by Ganeti sync. verb
// is the action to mention in the error message.
func checkUnprotected(s *state.State, verb string, ids ...int64) error {
	for _, id := range ids {
		if j := s.Jobs[id]; j != nil && j.IsProtected() {
			return cluster.Errorf(cluster.CodeForbidden, "job %d belongs to a revocation by root on the master, and only root there can %s it", id, verb)
		} else if j != nil && !j.Status.Ended() && j.IsSyncDemotion() {
			return cluster.Errorf(cluster.CodeForbidden, "job %d follows a demotion in Ganeti, and only root on the master can %s it", id, verb)
		}
	}
	return nil
}

// MasterFailover is the operation that makes another candidate the master. masterd/rapi/README.rst
// explains why it is not a job.
var MasterFailover = declareCall(Call[wire.Failover]{
	Info: Info{
		ID: "MASTER_FAILOVER", Needs: Needs{Permission: cluster.PermissionAdmin}, OverRAPI: true, ForGanetiSync: true, Act: audit.Failover, Traits: WorksWhileParked,
	},
	CheckSync: checkSyncFailover,
	Validate: func(r wire.Failover) error {
		if r.To == "" || len(r.To) > 253 {
			return RefuseInput("Required parameter 'to' is missing")
		}
		return nil
	},
	CheckRemote: func(s *state.State, _ wire.Failover) error {
		if s.Params.MovesMaster() != cluster.FailoverByMaster {
			return nil
		}
		return cluster.Errorf(cluster.CodeForbidden, "in this cluster only root on the master hands its role over (failover-by=master)").
			WithHint("on the master, as root: gnt-cluster master-failover --to NODE")
	},
})

// LockProof is the operation that issues an encrypted code. The user must decrypt the code in order to
// switch on autolock with ClusterLock. Both operations have the same access requirements. A code is
// valid only on the master that issued it.
var LockProof = declareCall(Call[NoRequest]{
	Info: Info{ID: "LOCK_PROOF", Needs: ClusterLock.Needs, Forbidden: ClusterLock.Forbidden, Traits: ChangesNothing},
})
