package masterd

import (
	"context"
	"reflect"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/consensus"
	"rolekey/masterd/jobs"
	"rolekey/rpc"
)

// lockRound is the interval at which a candidate checks that its keyring matches the cluster's autolock
// settings. It also checks after every change of the state.
const lockRound = 5 * time.Second

// lockDelay is how long a candidate waits before it applies changed autolock settings to its disk. The
// same change may have revoked somebody's access, and enforcing that has priority.
const lockDelay = 500 * time.Millisecond

// followLock keeps this node's keyring in line with the autolock settings in the replicated state,
// until ctx is done. While there is no leader or the cluster is stalled, it also finds out which voters
// are waiting to be unlocked.
func (m *candidate) followLock(ctx context.Context) error {
	// doneTPM is the TPM status when the settings were last applied. It is tracked because ending a TPM
	// enrollment also requires a new lock key.
	var doneTPM rpc.TPMStatus
	for {
		changed := m.node.Watch()
		credential := m.d.tpm.State().Status
		done := m.lockFollowed.Load()
		if s, err := m.known(); err == nil && (done == nil || credential != doneTPM || !reflect.DeepEqual(jobs.LockOrder(s), *done)) {
			_ = task.Pause(ctx, lockDelay, nil) // if ctx is done, m.lock returns the error
			if o, err := m.lock(ctx); err == nil {
				m.lockFollowed.Store(&o)
				doneTPM = credential
			} else if ctx.Err() == nil {
				m.log.Error("the keyring is not locked as the cluster wants; trying again", zap.Error(err))
			}
		}

		m.lockedVoters.Store(new(m.findLocked(ctx)))
		if err := awaitChange(ctx, changed); err != nil {
			return err
		}
	}
}

// awaitChange waits for a signal on the channel, for at most about lockRound. It returns an error if
// ctx is done.
func awaitChange(ctx context.Context, changed <-chan struct{}) error {
	round := time.NewTimer(task.Align(lockRound))
	defer round.Stop()
	select {
	case <-changed:
	case <-round.C:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return nil
}

// lock applies the autolock settings of the newest state to the keyring. If that changes the keyring,
// it re-encrypts raft's log and snapshots. It returns the settings that it applied.
func (m *candidate) lock(ctx context.Context) (o rpc.LockOrder, err error) {
	m.resealing.Lock()
	defer m.resealing.Unlock()

	newest := func() (rpc.LockOrder, error) {
		s, err := m.known()
		if err == nil {
			o = jobs.LockOrder(s)
		}
		return o, err
	}
	err = task.Contain(func() error {
		return m.d.vault.Follow(newest, func() error { return consensus.Reseal(ctx, m.store, m.snaps) })
	})
	return o, err
}

func (m *candidate) serveLock(ctx context.Context, q *rpc.Request) (any, error) {
	var r rpc.LockRequest
	if err := q.Decode(&r); err != nil {
		return nil, err
	}
	return m.awaitLock(ctx, r)
}

// awaitLock waits until this node's state has the autolock settings of r.Generation or later, and then
// applies them to the keyring. It does not wait while the disk keeps the state from catching up.
func (m *candidate) awaitLock(ctx context.Context, r rpc.LockRequest) (rpc.LockReply, error) {
	for {
		changed := m.node.Watch()
		s, err := m.known()
		if err == nil && s.Lock.Generation >= r.Generation {
			o, err := m.lock(ctx)
			reply := rpc.LockReply{Generation: o.Generation, On: o.On, Recipients: m.d.vault.Unlockers()}
			if err == nil && o.On {
				reply.TPM = m.d.tpm.Report(ctx)
			}
			return reply, err
		}

		if problem := m.node.Disk(); problem != "" {
			return rpc.LockReply{}, cluster.Errorf(cluster.CodeUnavailable, "this candidate cannot store raft's log: %s", problem)
		}
		if awaitChange(ctx, changed) != nil {
			return rpc.LockReply{}, cluster.Errorf(cluster.CodeUnavailable,
				"this candidate has not heard yet how to lock its keyring").WithHint("try again in a moment")
		}
	}
}
