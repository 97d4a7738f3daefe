package ops

import (
	"time"

	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// Call declares a direct operation for which rapi.Backend has a method of its own. Each function
// may be nil.
type Call[R any] struct {
	Info

	// Validate refuses a request that is wrong in any state.
	Validate func(R) error
	// Check refuses a request in this state, and CheckRemote one that came over the network.
	Check, CheckRemote func(*state.State, R) error
	// CheckSync refuses a request of Ganeti's sync, which passes CheckRemote, too.
	CheckSync func(*state.State, R) error
	// Level returns the feature level that a request needs beyond Info.Needs.
	Level func(R) int
}

func declareCall[R any](c Call[R]) *Call[R] {
	c.Info = declareDirect(c.Info)
	return &c
}

// CheckInput returns an error if a request is wrong in any state.
func (c *Call[R]) CheckInput(req R) error {
	if c.Validate == nil {
		return nil
	}
	return c.Validate(req)
}

// CheckState returns an error if a state does not allow a request.
func (c *Call[R]) CheckState(s *state.State, req R, remote bool) (err error) {
	if c.Check != nil {
		err = c.Check(s, req)
	}
	if err == nil && remote && c.CheckRemote != nil {
		err = c.CheckRemote(s, req)
	}
	if err == nil && c.Level != nil {
		err = CheckLevel(s, c.Level(req))
	}
	return err
}

// QueueDrain sets whether the queue refuses new jobs.
var QueueDrain = declareCall(Call[wire.Queue]{
	Info: drainRecord.attachTo(Info{ID: "QUEUE_DRAIN", Needs: Needs{1, cluster.PermissionWrite}, OverRAPI: true}),
})

// JobCancel asks for the end of the job with a number. The audit log gets its line when the job
// has ended.
var JobCancel = declareCall(Call[int64]{
	Info: Info{
		ID:            "JOB_CANCEL",
		Needs:         Needs{1, cluster.PermissionWrite},
		OverRAPI:      true,
		ForGanetiSync: true,
		Kind:          state.KindJobUpdate,
		Act:           audit.JobCanceled,
	},
	CheckSync:   checkSyncCancellation,
	CheckRemote: func(s *state.State, id int64) error { return checkUnprotected(s, "cancel", id) },
})

// maxAge is the longest time that a request to archive jobs may name.
const maxAge = 100 * 365 * 24 * time.Hour

// JobArchive removes jobs that have ended from the state.
var JobArchive = declareCall(Call[wire.Archive]{
	Info: archiveRecord.attachTo(Info{ID: "JOB_ARCHIVE", Needs: Needs{1, cluster.PermissionWrite}, OverRAPI: true}),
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

// checkUnprotected refuses to cancel or archive root's revocations, and to cancel sync's demotions.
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

// MasterFailover makes another candidate the master. It is not a job; masterd/rapi/README.rst says why.
var MasterFailover = declareCall(Call[wire.Failover]{
	Info:      Info{ID: "MASTER_FAILOVER", Needs: Needs{1, cluster.PermissionAdmin}, OverRAPI: true, ForGanetiSync: true, Act: audit.Failover},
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

// LockProof makes the code that ClusterLock asks for, under the same guard. Another master would
// not accept the code.
var LockProof = declareCall(Call[NoRequest]{
	Info: Info{ID: "LOCK_PROOF", Needs: ClusterLock.Needs, Forbidden: ClusterLock.Forbidden, Traits: ChangesNothing},
})
