// Package slack lets tests in real time lengthen the short time limits of the daemons.
//
// It is for limits that only a fault should reach, such as the wait for a daemon on the same
// machine. A stalled test process reaches them without a fault. The programs never call Set, so
// their limits are as declared.
package slack

import (
	"context"
	"sync/atomic"
	"time"
)

var extra atomic.Int64

// Set lengthens all limits of this process by d. It is for TestMain. Each limit grows by the
// same amount, so one that is within another still ends first.
func Set(d time.Duration) { extra.Store(int64(d)) }

// Add returns the limit with the slack.
func Add(limit time.Duration) time.Duration { return limit + time.Duration(extra.Load()) }

// WithTimeout is context.WithTimeout for the limit with the slack.
func WithTimeout(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, Add(limit))
}
