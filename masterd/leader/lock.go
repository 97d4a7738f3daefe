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

// lockRound is how often the master checks the locks of the candidates' data.
const lockRound = time.Minute

// lockWatch is what the leader remembers of its work on the locks.
type lockWatch struct {
	checked time.Time
	wait    time.Duration // how long the next job waits after the last one
	queued  time.Time     // when a job was last queued
}

// ensureLocks removes the recipient keys of people whose access has expired. Then the
// candidates lock their data with new keys. It also finishes what --autolock=yes had to
// leave, when a candidate that was away has locked its data.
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

// removeRecipient removes the recipient key of a person. The state refuses that for the last
// one of a cluster that locks, because nobody could unlock it any more.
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

// hasLateLock reports whether a candidate has locked its data after the cluster's keys were
// renewed for that.
func (l *Leader) hasLateLock(ctx context.Context, st *state.State) bool {
	ctx, cancel := context.WithTimeout(ctx, ensureLimit)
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
