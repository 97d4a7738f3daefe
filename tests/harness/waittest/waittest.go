// Package waittest lets tests wait for a condition, in real time and in the virtual time of
// testing/synctest.
package waittest

import (
	"context"
	"errors"
	"testing"
	"time"

	"rolekey/internal/task"
)

// The shortest and the longest interval between two checks if Wait.Every is zero.
const (
	minPause = 20 * time.Millisecond
	maxPause = 300 * time.Millisecond
)

// errFalse is the error that Check returns for a boolean condition that does not hold.
var errFalse = errors.New("the condition is false")

// Wait says how long to wait for a condition, and when to check it.
type Wait struct {
	// Limit is the timeout of the wait. In a test that runs in real time, its only purpose is to stop a
	// test that hangs, so it must be far longer than a busy machine needs.
	Limit time.Duration
	// Every is the interval between two checks. If it is zero, the interval grows the longer the wait
	// lasts, because most checks take processor time away from the work that the test is waiting for.
	Every time.Duration
	// Changed, if set, triggers the checks in place of a timer. It is called before each check, and the
	// next check runs when the returned channel becomes readable. A change that is not signaled on the
	// channel goes unnoticed.
	Changed func() <-chan struct{}
}

// Until waits until check returns nil, and returns how long that took. If w.Limit passes first, it
// fails the test with the last error from check.
func (w Wait) Until(t testing.TB, what string, check func() error) time.Duration {
	t.Helper()
	// Do not use t.Context: it is canceled before the test's cleanup functions run, and they may call
	// Until, too.
	took, err := w.Poll(context.Background(), check)
	if err != nil {
		t.Fatalf("waited %v for: %s: %v", took.Round(time.Millisecond), what, err)
	}
	return took
}

// UntilTrue is like Until, but waits until the given function returns true.
func (w Wait) UntilTrue(t testing.TB, what string, holds func() bool) time.Duration {
	t.Helper()
	return w.Until(t, what, Check(holds))
}

// Check adapts a boolean condition for Until and Poll. The returned function returns nil if the
// condition is true, and an error otherwise.
func Check(holds func() bool) func() error {
	return func() error {
		if holds() {
			return nil
		}
		return errFalse
	}
}

// Poll waits until the given function returns nil, w.Limit has passed or ctx is done. It returns how
// long the wait took, and the result of the last check. If ctx became done while the last check was
// failing, the error of the previous check is included, too.
func (w Wait) Poll(ctx context.Context, check func() error) (time.Duration, error) {
	start := time.Now()
	var previous error
	for {
		var changed <-chan struct{}
		if w.Changed != nil {
			changed = w.Changed()
		}

		err := check()
		if err != nil && previous != nil && ctx.Err() != nil {
			return time.Since(start), errors.Join(previous, err)
		}

		if err == nil || !w.awaitNextCheck(ctx, time.Since(start), changed) {
			return time.Since(start), err
		}
		previous = err
	}
}

// awaitNextCheck blocks until the next check is due, and then returns true. It returns false if w.Limit
// has passed or ctx is done.
func (w Wait) awaitNextCheck(ctx context.Context, waited time.Duration, changed <-chan struct{}) bool {
	switch {
	case waited > w.Limit:
		return false
	case w.Changed != nil:
		ctx, cancel := context.WithTimeout(ctx, w.Limit-waited)
		defer cancel()
		select {
		case <-changed:
			return true
		case <-ctx.Done():
			return false
		}
	case w.Every > 0:
		return task.Pause(ctx, w.Every, nil) == nil
	}
	return task.Pause(ctx, min(max(waited/10, minPause), maxPause), nil) == nil
}
