package units

import (
	"context"
	"errors"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
)

const (
	commandTimeout = 5 * time.Minute // timeout for one reload or restart; systemd's default is shorter
	firstPause     = time.Second     // delay before the first retry; doubles with each further failure
	maxPause       = 5 * time.Minute
)

// activity is the retry state of one action on a unit: reloading, restarting or watching it. Run
// repeats the action for as long as it is needed.
type activity struct {
	running  bool
	next     time.Time // earliest time of the next attempt
	pause    time.Duration
	failures int    // consecutive failures since the unit's files last changed
	problem  string // error message of the last attempt, or ""
	manual   bool   // systemd is not running, so the administrator has to act
}

func (a *activity) resetFailures() {
	a.failures = 0
	a.pause = 0
	a.next = time.Time{}
}

// reset clears the failures and the retry delay of earlier attempts.
func (a *activity) reset() { *a = activity{running: a.running} }

// postpone counts a failure, and sets the time of the next attempt.
func (a *activity) postpone(longest time.Duration) {
	a.failures++
	a.pause = task.Backoff{First: firstPause, Max: longest}.Next(a.pause)
	a.next = time.Now().Add(a.pause)
}

// noteProblem records err as the reason why the last attempt of the given activity failed. An error
// that differs from the previous one is also logged.
func (r *Reloader) noteProblem(u *unit, a *activity, err error) {
	was := a.problem
	a.problem = err.Error()
	a.manual = errors.Is(err, ErrNoSystemd)
	if hint := cluster.HintOf(err); hint != "" {
		a.problem += "; " + hint
	}
	if a.problem != was {
		r.cfg.Log.Warn("A unit does not use its new files yet", zap.String("unit", u.name), zap.String("problem", a.problem))
	}
}

// Run carries out the pending reloads and restarts of units until ctx is done. It retries those that
// fail.
func (r *Reloader) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	r.update(r.resumeWatching)
	running.Go(func() { r.followOpens(ctx) })
	for ctx.Err() == nil {
		news := r.news.Wait()
		_ = task.Pause(ctx, r.startAttempts(ctx, &running), news) // the loop condition handles cancellation
	}
	return context.Cause(ctx)
}

// startAttempts starts a goroutine for each reload, restart or check of a unit that is due. It returns
// how long Run may sleep before calling it again.
func (r *Reloader) startAttempts(ctx context.Context, running *sync.WaitGroup) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()

	pause := maxPause
	started := false
	for _, u := range r.units {
		start := func(a *activity, needed bool, attempt func(context.Context, *unit)) {
			switch wait := time.Until(a.next); {
			case !needed || a.running: // a running attempt wakes Run when it finishes
			case wait > 0:
				pause = min(pause, wait)
			default:
				a.running = true
				started = true
				running.Go(func() {
					attempt(ctx, u)
					r.update(func() { a.running = false })
				})
			}
		}

		start(&u.reload, u.held == 0 && u.needsReload(), r.attemptReload)
		start(&u.restart, r.mayRestart(u), r.attemptRestart)
		start(&u.watch, u.needsWatch(), r.watchUnit)
		r.pruneUnit(u)
	}

	if !started {
		// Save only if nothing was started, so that a slow disk cannot delay an attempt.
		r.saveAll()
	}
	return pause
}

// pruneUnit removes u from r.units if no grant refers to it and no work is pending for it.
func (r *Reloader) pruneUnit(u *unit) {
	busy := u.reload.running || u.restart.running || u.watch.running || u.needsReload() || u.Touched != 0 || r.isRestarting(u)
	if !busy && !r.hasGrant(u, func(*grant) bool { return true }) {
		delete(r.units, u.name)
	}
}

// update runs the given function with r.mu held, and then wakes the goroutines that wait for a change
// of r's state.
func (r *Reloader) update(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer r.news.Ring()
	do()
}

// Tried waits until each unit that needs a reload has had at least one attempt, successful or not. It
// does not wait for restarts. The attempts are made by [Reloader.Run], so another goroutine must be
// executing that method.
func (r *Reloader) Tried(ctx context.Context) error {
	for {
		news := r.news.Wait()
		if r.allTried() {
			return nil
		}
		select {
		case <-news:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (r *Reloader) allTried() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, u := range r.units {
		if u.Backlog.hasKind(kindReload) && u.reload.failures == 0 {
			return false
		}
	}
	return true
}
