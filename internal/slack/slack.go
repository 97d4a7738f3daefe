// Package slack lets tests in real time lengthen the short time limits of the daemons.
//
// It is for limits that only a fault should reach, such as the wait for a daemon on the same
// machine. A stalled process reaches them without a fault. A test in the same process calls Set.
// For tests with real daemons, the linker sets the slack of a second program, in bin/test/lab.
// No option, file or variable of the environment does, so the program that is shipped always has
// the declared limits.
package slack

import (
	"context"
	"sync/atomic"
	"time"
)

// linked is the slack as a duration, such as "3s". Package checkout has the linker set it.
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

// Set lengthens all limits of this process by d. It is for TestMain. Each limit grows by the
// same amount, so one that is within another still ends first.
func Set(d time.Duration) { extra.Store(int64(d)) }

// Add returns the limit with the slack.
func Add(limit time.Duration) time.Duration { return limit + time.Duration(extra.Load()) }

// WithTimeout is context.WithTimeout for the limit with the slack.
func WithTimeout(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, Add(limit))
}
