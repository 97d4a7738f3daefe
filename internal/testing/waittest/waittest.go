// Package waittest lets tests wait for a condition, in real time and in the virtual time of
// testing/synctest.
package waittest

import (
	"context"
	"errors"
	"testing"
	"time"

	"rolekey/internal/wake"
)

// Bounds of the pause between two checks if Wait.Every is zero.
const (
	minPause = 20 * time.Millisecond
	maxPause = 300 * time.Millisecond
)

// errFalse is the reason of a condition that gives none.
var errFalse = errors.New("the condition is false")

// Wait says how long to wait for a condition, and when to check it.
type Wait struct {
	// Limit ends the wait. In real time it only ends a test that hangs, so it must be far more
	// than a busy machine needs.
	Limit time.Duration
	// Every is the pause between two checks. If it is zero, the pauses grow with the wait,
	// because most checks take processor time from what they wait for.
	Every time.Duration
	// Changed, if set, replaces the pauses. It is called before each check, and the next check
	// follows when its channel is readable. A change that it does not report is not seen.
	Changed func() <-chan struct{}
}

// Until waits until check returns nil, and returns how long that took. After the limit it
// fails the test with the last reason.
func (w Wait) Until(t testing.TB, what string, check func() error) time.Duration {
	t.Helper()
	took, err := w.Poll(context.Background(), check) // t.Context ends before the cleanup, which may wait
	if err != nil {
		t.Fatalf("waited %v for: %s: %v", took.Round(time.Millisecond), what, err)
	}
	return took
}

// UntilTrue is Until for a condition that has no reason to give.
func (w Wait) UntilTrue(t testing.TB, what string, holds func() bool) time.Duration {
	t.Helper()
	return w.Until(t, what, Check(holds))
}

// Check turns a condition into a check.
func Check(holds func() bool) func() error {
	return func() error {
		if holds() {
			return nil
		}
		return errFalse
	}
}

// Poll waits until check returns nil, the limit has passed or ctx ends. It returns how long that
// took, and the last reason. If ctx ended during the last check, it adds the reason before that.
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

// awaitNextCheck returns when the next check is due, or false if the wait is over.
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
		return wake.Pause(ctx, w.Every, nil) == nil
	}
	return wake.Pause(ctx, min(max(waited/10, minPause), maxPause), nil) == nil
}
