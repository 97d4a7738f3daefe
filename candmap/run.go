package candmap

import (
	"context"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/wake"
)

const (
	// maxNap limits how late Run notices that a clock was set or that the machine slept,
	// because timers do not notice either. Fresh is always exact.
	maxNap = time.Second
	// maxRepair limits how long failed work waits for the next attempt.
	maxRepair = 5 * time.Second
	// restPause is how long Run waits for more work before it saves what settle postponed.
	restPause = 250 * time.Millisecond
)

// Run reports when the map becomes stale or fresh, repeats work that failed, and records
// the newest verified time, at most once in a third of a lease. It returns when ctx ends.
func (k *Keeper) Run(ctx context.Context) error {
	var wg sync.WaitGroup
	k.running.Store(true)
	wg.Go(func() { k.watchLease(ctx) })
	saved := k.repair(ctx)
	k.running.Store(false)
	wg.Wait()
	select {
	case k.disk <- struct{}{}:
		k.saveRest()
		k.giveBack(k.disk)
	default: // the current holder hangs, or saves the rest itself
	}
	return k.saveLast(&saved, time.Nanosecond)
}

// watchLease does no I/O, so a hanging disk cannot delay it.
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
			left = maxNap
		}
		timer.Reset(min(left, wake.Align(maxNap)))
	}
}

// repair repeats failed work until ctx ends. It returns the times that it recorded last.
func (k *Keeper) repair(ctx context.Context) (saved savedTimes) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	soon := true // the timer is due soon; more work does not postpone it
	for {
		select {
		case <-ctx.Done():
			return saved
		case <-k.later:
			if !soon {
				soon = true
				timer.Reset(restPause)
			}
			continue
		case <-timer.C:
			soon = false
		}
		k.settle(ctx, true)
		if err := k.saveLast(&saved, k.computeThirdOfLease()); err != nil {
			k.cfg.Log.Warn("cannot record the newest time heard", zap.Error(err))
		}
		timer.Reset(min(wake.Align(maxRepair), k.computeThirdOfLease()))
	}
}

func (k *Keeper) computeThirdOfLease() time.Duration {
	if v := k.View(); v.Map != nil {
		return v.Map.Lease() / 3
	}
	return maxRepair
}

// saveLast records the newest verified time and the time of the last confirmation. Once in a third
// of a lease is enough: a beacon that is replayed after a restart still expires one lease after its
// own time. An earlier time than the recorded one is recorded, too: see Lease.followMap.
func (k *Keeper) saveLast(saved *savedTimes, every time.Duration) error {
	l := k.Lease()
	next := savedTimes{last: l.last, confirmed: l.ConfirmedAt(k.cfg.Clocks())}
	moved := max(next.last.Sub(saved.last).Abs(), next.confirmed.Sub(saved.confirmed).Abs())
	if next.last.IsZero() || moved < every {
		return nil
	}
	if err := k.saveTimes(next); err != nil {
		return fmt.Errorf("save newest time heard: %w", err)
	}
	*saved = next
	return nil
}
