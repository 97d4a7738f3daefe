package candmap

import (
	"context"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/task"
)

const (
	// maxLeaseCheckInterval is the longest interval between Run's checks of the lease. Timers do not notice that a
	// clock was set or that the machine slept, so this limits how late Run reacts to either.
	// Keeper.Fresh reads the clocks itself and is always exact.
	maxLeaseCheckInterval = time.Second

	// maxRetryInterval is the longest interval between retries after applying or saving a map has failed.
	maxRetryInterval = 5 * time.Second

	// postponedSaveDelay is how long Run delays non-urgent writes, so that it can combine them with further
	// ones.
	postponedSaveDelay = 250 * time.Millisecond
)

// Run does the keeper's background work until ctx is done. It calls OnStale when the lease expires or
// becomes valid again, and retries work that failed. It also saves the newest verified timestamp, at
// most once per third of a lease.
func (k *Keeper) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	k.running.Store(true)
	wg.Go(func() { k.watchLease(ctx) })
	saved := k.repair(ctx)
	k.running.Store(false)
	wg.Wait()

	select {
	case k.disk <- struct{}{}:
		k.savePostponed()
		k.releaseLock(k.disk)
	default:
		// Do not wait for the disk lock. The goroutine that holds it is either stuck or will save the
		// remaining data.
	}
	return k.saveLast(&saved, time.Nanosecond)
}

// watchLease calls OnStale at the start, and whenever the lease expires or becomes valid again, until
// ctx is done. It does not use the store, so a hanging disk cannot delay it.
func (k *Keeper) watchLease(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()

	first := true
	was := false
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-k.wake:
		}

		left := k.Left()
		if stale := left == 0; first || stale != was {
			first = false
			was = stale
			k.cfg.Log.Info("freshness changed", zap.Bool("stale", stale))
			if k.cfg.OnStale != nil {
				k.cfg.OnStale(stale)
			}
		}

		if left == 0 {
			left = maxLeaseCheckInterval
		}
		timer.Reset(min(left, task.Align(maxLeaseCheckInterval)))
	}
}

// repair periodically retries failed work, does postponed writes and saves the lease's timestamps,
// until ctx is done. It returns the timestamps that it saved last.
func (k *Keeper) repair(ctx context.Context) (saved savedTimes) {
	timer := time.NewTimer(0)
	defer timer.Stop()

	// The flag soon is true while the timer is about to fire. Further requests on k.later then leave
	// the timer alone, so that they cannot postpone the work.
	soon := true
	for {
		select {
		case <-ctx.Done():
			return saved
		case <-k.later:
			if !soon {
				soon = true
				timer.Reset(postponedSaveDelay)
			}
			continue
		case <-timer.C:
			soon = false
		}

		k.enforceAndStore(ctx, true)
		if err := k.saveLast(&saved, k.computeThirdOfLease()); err != nil {
			k.cfg.Log.Warn("cannot record the newest time heard", zap.Error(err))
		}
		timer.Reset(min(task.Align(maxRetryInterval), k.computeThirdOfLease()))
	}
}

func (k *Keeper) computeThirdOfLease() time.Duration {
	if v := k.View(); v.Map != nil {
		return v.Map.Lease() / 3
	}
	return maxRetryInterval
}

// saveLast stores Lease.Last and Lease.ConfirmedAt, and updates *saved. It does so only if one of the
// two times differs from *saved by at least the given duration, in either direction. Lease.followMap
// explains why a time can move backwards.
//
// Saving once per third of a lease is enough. After a restart, the node may then accept a replayed
// beacon, but that beacon still expires one lease after its own timestamp.
func (k *Keeper) saveLast(saved *savedTimes, every time.Duration) error {
	l := k.Lease()
	next := savedTimes{last: l.last, confirmed: l.ConfirmedAt(k.cfg.Clocks())}
	moved := max(next.last.Sub(saved.last).Abs(), next.confirmed.Sub(saved.confirmed).Abs())
	if next.last.IsZero() || moved < every {
		return nil
	}
	if err := k.cfg.Store.SaveLast(next.last, next.confirmed); err != nil {
		return fmt.Errorf("save newest time heard: %w", err)
	}
	*saved = next
	return nil
}
