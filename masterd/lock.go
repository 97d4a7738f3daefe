package masterd

import (
	"context"
	"reflect"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/internal/wake"
	"rolekey/masterd/consensus"
	"rolekey/masterd/internal/ops/nodekeys"
	"rolekey/rpc"
)

// lockRound is how often a candidate looks whether its keyring follows the state, besides
// every change of the state.
const lockRound = 5 * time.Second

// lockRest is how long a candidate leaves its disk alone after a change. The same change may
// have taken access away, and the nodes enforce that first.
const lockRest = 500 * time.Millisecond

// followLock keeps the keyring locked as the replicated state says. While nobody leads, it
// finds out which voters are locked.
func (m *candidate) followLock(ctx context.Context) error {
	var doneTPM rpc.TPMStatus // the end of an enrollment changes the lock key, too
	for {
		changed := m.node.Watch()
		credential := m.d.tpm.State().Status
		done := m.lockFollowed.Load()
		if s, err := m.known(); err == nil && (done == nil || credential != doneTPM || !reflect.DeepEqual(nodekeys.LockOrder(s), *done)) {
			_ = task.Pause(ctx, lockRest) // lock says if ctx has ended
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

// awaitChange waits for a change, but not for long.
func awaitChange(ctx context.Context, changed <-chan struct{}) error {
	round := time.NewTimer(wake.Align(lockRound))
	defer round.Stop()
	select {
	case <-changed:
	case <-round.C:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return nil
}

// lock locks or unlocks the keyring, and seals everything again if that changed. It returns
// the order that it followed, which is in the newest state.
func (m *candidate) lock(ctx context.Context) (o rpc.LockOrder, err error) {
	m.resealing.Lock()
	defer m.resealing.Unlock()

	newest := func() (rpc.LockOrder, error) {
		s, err := m.known()
		if err == nil {
			o = nodekeys.LockOrder(s)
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

// awaitLock waits until the keyring follows the state of that generation.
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
		if awaitChange(ctx, changed) != nil {
			return rpc.LockReply{}, cluster.Errorf(cluster.CodeUnavailable,
				"this candidate has not heard yet how to lock its keyring").WithHint("try again in a moment")
		}
	}
}
