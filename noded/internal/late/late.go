// Package late runs the checks of a report, which may be slow or hang. A report does not wait beyond its
// budget, but the check goes on, and a later report gets its result. So slowness causes no more work.
package late

import (
	"context"
	"errors"
	"sync"
	"time"

	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/internal/wake"
)

// maxAge limits how long a check may take, and how long after its start a late result is used.
const maxAge = 2 * time.Minute

// ErrLate says that a check has not ended.
var ErrLate = errors.New("the check takes too long, and goes on in the background")

// Check is one kind of check, with results of type T. A basis is what the node enforced when a run
// began; the result says nothing about another one. The zero value is ready to use.
type Check[B comparable, T any] struct {
	mu   sync.Mutex
	late *Run[B, T] // the last one that has missed its report, until its result is used
}

// Run is one run of a check.
type Run[B comparable, T any] struct {
	check *Check[B, T]
	basis B
	began time.Time
	done  chan struct{}
	value T
	err   error
}

// Begin returns the run for a report. While a late run goes on, no other begins, and nobody waits for
// it. Once it has ended, it serves the next report with its basis, unless that must be fresh.
func (c *Check[B, T]) Begin(ctx context.Context, basis B, mustBeFresh bool, check func(context.Context) T) *Run[B, T] {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := &Run[B, T]{check: c, basis: basis, began: time.Now(), done: make(chan struct{})}
	if last := c.late; last != nil {
		if !last.HasEnded() {
			r.err = ErrLate
			close(r.done)
			return r
		}
		c.late = nil
		if last.basis == basis && !mustBeFresh && time.Since(last.began) < maxAge {
			return last
		}
	}
	go func() {
		defer close(r.done)
		ctx, cancel := slack.WithTimeout(context.WithoutCancel(ctx), maxAge)
		defer cancel()
		r.err = task.ContainFunc(func() { r.value = check(ctx) })
	}()
	return r
}

// Done is closed when Await would return at once.
func (r *Run[B, T]) Done() <-chan struct{} { return r.done }

// HasEnded reports whether Done is closed.
func (r *Run[B, T]) HasEnded() bool {
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}

// Await returns the result, or ErrLate after a deadline.
func (r *Run[B, T]) Await(deadline time.Time) (value T, err error) {
	_ = wake.Pause(context.Background(), time.Until(deadline), r.done)
	if r.HasEnded() {
		return r.value, r.err
	}
	r.check.mu.Lock()
	defer r.check.mu.Unlock()
	r.check.late = r
	return value, ErrLate
}
