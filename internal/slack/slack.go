// Package slack lets tests that run in real time extend the daemons' short timeouts by a fixed amount,
// the slack.
//
// It is meant for timeouts that should expire only after a fault, such as the wait for another daemon
// on the same machine. A stalled process can exceed them without any fault. A test that runs the
// daemons in its own process calls Set. Tests with real daemons use a separate build in bin/test/lab,
// whose slack is set by the linker. No option, file or environment variable sets the slack, so the
// shipped program always uses the declared timeouts.
package slack

import (
	"context"
	"sync/atomic"
	"time"
)

// linked is the extra time to add to timeouts, as a duration string such as "3s". Package checkout sets
// it with the linker's -X flag when it builds programs for tests.
var linked string

var extra atomic.Int64

func init() {
	if linked == "" {
		return
	}
	d, err := time.ParseDuration(linked)
	if err != nil {
		panic("slack: " + err.Error())
	}
	Set(d)
}

// Set extends by d all timeouts in this process that use this package. It is meant to be called from
// TestMain. Every timeout grows by the same amount, so an inner timeout still expires before the outer
// one.
func Set(d time.Duration) { extra.Store(int64(d)) }

// Add returns the timeout limit plus the extra time that tests have configured with Set.
func Add(limit time.Duration) time.Duration { return limit + time.Duration(extra.Load()) }

// WithTimeout is like context.WithTimeout, but extends limit by the extra time that tests have
// configured with Set.
func WithTimeout(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, Add(limit))
}
