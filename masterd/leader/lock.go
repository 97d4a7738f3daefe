package leader

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/task"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// lockRound is the interval between the autolock checks of ensureLocks.
const lockRound = time.Minute

// lockWatch is the state that ensureLocks keeps between calls.
type lockWatch struct {
	checked time.Time
	wait    time.Duration // minimum delay between the last autolock job and the next
	queued  time.Time     // when an autolock job was last queued
}

// ensureLocks does the periodic work for autolock, which keeps the candidates' data locked on disk. It
// removes the recipient keys of administrators whose access has expired. The candidates then lock their
// data with new keys.
//
// A candidate may have been unreachable when --autolock=yes was given. Once such a candidate has locked
// its data, ensureLocks queues the job that completes the command.
func (l *Leader) ensureLocks(ctx context.Context) {
	st := l.cfg.Raft.State()
	now := l.now()
	if st.FeatureLevel < state.LevelPeople || now.Sub(l.locks.checked).Abs() < lockRound || len(slices.Collect(st.ActiveJobs())) > 0 {
		return
	}

	l.locks.checked = now
	if len(st.Lock.Exposed) == 0 {
		l.locks.wait = 0
	}

	for _, a := range st.Admins {
		if a.Recipient != "" && a.Expired(now) {
			l.removeRecipient(ctx, st, a)
		}
	}

	wouldFailAgain := l.locks.wait > 0 && len(st.CA.Old) > 0 && !st.HasRoomForCA()
	if !st.Lock.On || wouldFailAgain || now.Sub(l.locks.queued).Abs() < l.locks.wait || !l.hasLateLock(ctx, st) {
		return
	}

	l.locks.queued = now
	l.locks.wait = task.Backoff{First: lockRound, Max: time.Hour}.Next(l.locks.wait)
	if err := queueJob(ctx, l, rpc.NewRequestID(), ops.ClusterLock, ops.RepeatLock); err != nil && ctx.Err() == nil {
		l.cfg.Log.Warn("the job that renews keys after a candidate has locked its data is not queued yet", zap.Error(err))
	}
}

// removeRecipient removes the recipient key of administrator a, and logs the result. With autolock on,
// the state refuses to remove the last recipient key, because nobody could unlock the cluster
// afterwards.
func (l *Leader) removeRecipient(ctx context.Context, st *state.State, a state.Admin) {
	a.Recipient = ""
	change := state.AdminChange{Name: a.Name, Set: &a, Was: st.AdminChanged(a.Name)}
	_, _, err := l.Change(ctx, state.KindAdmin, change, state.Meta{Actor: selfActor, RequestID: rpc.NewRequestID()})
	if err == nil {
		l.cfg.Log.Info("the access of an administrator has expired, and the recipient key is removed", zap.String("name", a.Name))
	} else if ctx.Err() == nil {
		l.cfg.Log.Warn("the access of an administrator has expired, and the recipient key is still in use", zap.String("name", a.Name), zap.Error(err))
	}
}

// hasLateLock reports whether a candidate in st.Lock.Exposed has locked its data by now. The cluster's
// current keys may have been readable on the disk of such a candidate, so the keys must be renewed once
// that disk is locked.
func (l *Leader) hasLateLock(ctx context.Context, st *state.State) bool {
	ctx, cancel := context.WithTimeout(ctx, ensureTimeout)
	defer cancel()
	for _, n := range st.Candidates() {
		c := l.push.contacts.getContact(n.UUID)
		if !slices.Contains(st.Lock.Exposed, n.UUID) || c.Failures > 0 || c.At.IsZero() || c.Ack.MasterdLocked {
			continue
		}
		if _, err := l.cfg.Nodes.Lock(ctx, n.UUID, rpc.LockRequest{Generation: st.Lock.Generation, On: true}); err == nil {
			return true
		}
	}
	return false
}
