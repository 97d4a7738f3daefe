package sshfiles

import (
	"context"
	"time"

	"golang.org/x/time/rate"
)

// After another program changes an SSH file, noded waits until there has been no change for quietFor
// before it reads the file. A program that writes in place may not be done yet, and would lose the rest
// of its output if the file were replaced. If the changes never stop, noded waits at most quietMost.
// After a burst of repairBurst repairs, it makes at most one per repairInterval.
const (
	quietFor       = time.Second
	quietMost      = 5 * time.Second
	repairInterval = 5 * time.Second
	repairBurst    = 3
)

// debouncer debounces and rate-limits file change events, to decide when to read the SSH files again.
type debouncer struct {
	events  <-chan struct{} // change events from the file watcher; nil without a watcher
	noticed func()          // called for each event
	limit   *rate.Limiter
	next    time.Time // earliest time at which the rate limit allows handling an event

	first, last time.Time // times of the first and last unhandled event; first is zero if there is none
}

func newDebouncer(events <-chan struct{}) *debouncer {
	return &debouncer{events: events, noticed: func() {}, limit: rate.NewLimiter(rate.Every(repairInterval), repairBurst)}
}

// answered must be called after each check that repaired a file. It charges the repair to the rate
// limit, which may delay the handling of later events.
func (c *debouncer) answered() {
	c.next = time.Now().Add(min(c.limit.Reserve().Delay(), repairInterval))
}

// wait blocks until pending file events are due to be handled. If there are no events, it blocks for
// the given duration. If the given channel is closed first, wait returns true at once, and leaves any
// pending events for the next call.
func (c *debouncer) wait(ctx context.Context, every time.Duration, ring <-chan struct{}) (news bool, err error) {
	timer := time.NewTimer(every)
	defer timer.Stop()

	for {
		if c.hasEvents() {
			timer.Reset(c.untilAnswer())
		}
		select {
		case <-timer.C:
			c.first = time.Time{}
			return false, nil
		case <-ring:
			return true, nil
		case <-ctx.Done():
			return false, context.Cause(ctx)
		case <-c.events:
			c.noteEvent()
		}
	}
}

// hasEvents reports whether a file change event is waiting to be handled.
func (c *debouncer) hasEvents() bool { return !c.first.IsZero() }

func (c *debouncer) noteEvent() {
	c.noticed()
	c.last = time.Now()
	if c.first.IsZero() {
		c.first = c.last
	}
}

// untilAnswer returns how long to wait before handling the pending events: until the files have been
// quiet for long enough, and the rate limit allows it.
func (c *debouncer) untilAnswer() time.Duration {
	quiet := min(time.Until(c.last.Add(quietFor)), time.Until(c.first.Add(quietMost)))
	return max(quiet, time.Until(c.next))
}
