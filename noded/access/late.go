package access

import (
	"context"
	"errors"
	"sync"
	"time"

	"rolekey/internal/slack"
	"rolekey/internal/task"
)

// This file runs the checks for an access report, which may be slow or hang. A report waits for a check
// only until its deadline. The check then continues in the background, and a later report can use its
// result. So a slow check does not cause additional runs to pile up.

// maxRunAge is the timeout for one run of a check. It is also the maximum age, measured from the start of
// the run, at which a late result is still used.
const maxRunAge = 2 * time.Minute

// ErrLate is returned for a check that is still running.
var ErrLate = errors.New("the check takes too long, and goes on in the background")

// SlowCheck manages the runs of one kind of check, with results of type T. B is the type of a run's basis:
// the state that the node was enforcing when the run began, such as its map version. A result is reused
// only for the same basis. The zero value is ready to use.
type SlowCheck[B comparable, T any] struct {
	mu   sync.Mutex
	late *CheckRun[B, T] // the last run that missed its deadline, until Begin reuses or discards it
}

// CheckRun is one run of a check.
type CheckRun[B comparable, T any] struct {
	check *SlowCheck[B, T]
	basis B
	began time.Time
	done  chan struct{}
	value T
	err   error
}

// Begin starts the given check function in the background and returns its Run. There are two
// exceptions, both after an earlier Run has missed its deadline.
//
// If the earlier Run is still going, Begin starts nothing and returns a Run that fails at once with
// ErrLate.
//
// If the earlier Run has finished, Begin may return that Run instead of starting a new one. For that,
// the Run must be younger than maxRunAge and have been started with the same basis argument, and
// mustBeFresh must be false.
func (c *SlowCheck[B, T]) Begin(ctx context.Context, basis B, mustBeFresh bool, check func(context.Context) T) *CheckRun[B, T] {
	c.mu.Lock()
	defer c.mu.Unlock()

	r := &CheckRun[B, T]{check: c, basis: basis, began: time.Now(), done: make(chan struct{})}
	if last := c.late; last != nil {
		if !last.HasEnded() {
			r.err = ErrLate
			close(r.done)
			return r
		}

		c.late = nil
		if last.basis == basis && !mustBeFresh && time.Since(last.began) < maxRunAge {
			return last
		}
	}

	go func() {
		defer close(r.done)
		ctx, cancel := slack.WithTimeout(context.WithoutCancel(ctx), maxRunAge)
		defer cancel()
		r.err = task.ContainFunc(func() { r.value = check(ctx) })
	}()
	return r
}

// Done returns a channel that is closed when the run has finished.
func (r *CheckRun[B, T]) Done() <-chan struct{} { return r.done }

// HasEnded reports whether the run has finished, without blocking.
func (r *CheckRun[B, T]) HasEnded() bool {
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}

// Await waits for the run and returns its result. If deadline passes first, it returns ErrLate, and the
// run is kept for a later call of Begin.
func (r *CheckRun[B, T]) Await(deadline time.Time) (value T, err error) {
	_ = task.Pause(context.Background(), time.Until(deadline), r.done)
	if r.HasEnded() {
		return r.value, r.err
	}
	r.check.mu.Lock()
	defer r.check.mu.Unlock()
	r.check.late = r
	return value, ErrLate
}
