package units

import (
	"context"
	"errors"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/internal/wake"
)

const (
	limit      = 5 * time.Minute // of one reload or restart; systemd's own limit is shorter by default
	firstPause = time.Second     // after a failure; each further one doubles it
	maxPause   = 5 * time.Minute
)

// activity is something that Run repeats for a unit as long as it is needed.
type activity struct {
	running  bool
	next     time.Time // of the next attempt
	pause    time.Duration
	failures int    // in a row, after the last change
	problem  string // of the last attempt, or ""
	manual   bool   // because systemd does not run
}

func (a *activity) resetFailures() {
	a.failures = 0
	a.pause = 0
	a.next = time.Time{}
}

// reset forgets all attempts.
func (a *activity) reset() { *a = activity{running: a.running} }

// postpone counts a failure, and sets the time of the next attempt.
func (a *activity) postpone(longest time.Duration) {
	a.failures++
	a.pause = task.Backoff{First: firstPause, Max: longest}.Next(a.pause)
	a.next = time.Now().Add(a.pause)
}

// noteProblem notes why an attempt has failed. It logs each problem once.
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

// Run reloads and restarts the units that are due, until ctx ends. It tries again after a failure.
func (r *Reloader) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	r.update(r.resumeWatching)
	running.Go(func() { r.followOpens(ctx) })
	for ctx.Err() == nil {
		news := r.news.Wait()
		_ = wake.Pause(ctx, r.startAttempts(ctx, &running), news) // the loop looks at ctx
	}
	return context.Cause(ctx)
}

// startAttempts starts what is due, and returns when to look again.
func (r *Reloader) startAttempts(ctx context.Context, running *sync.WaitGroup) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()

	pause := maxPause
	started := false
	for _, u := range r.units {
		start := func(a *activity, needed bool, attempt func(context.Context, *unit)) {
			switch wait := time.Until(a.next); {
			case !needed || a.running: // its end wakes Run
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

	if !started { // the disk must not delay an attempt
		r.saveAll()
	}
	return pause
}

// pruneUnit forgets a unit that no grant names, once nothing is left to do for it.
func (r *Reloader) pruneUnit(u *unit) {
	busy := u.reload.running || u.restart.running || u.watch.running || u.needsReload() || u.Touched != 0 || r.isInTurn(u)
	if !busy && !r.hasGrant(u, func(*grant) bool { return true }) {
		delete(r.units, u.name)
	}
}

// update calls do under the lock, and wakes those who wait for a change.
func (r *Reloader) update(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	defer r.news.Ring()
	do()
}

// Tried waits until each unit that is due was reloaded, or until that failed once. It does not
// wait for restarts. Run must be running.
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
