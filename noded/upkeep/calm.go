package upkeep

import (
	"context"
	"time"

	"golang.org/x/time/rate"
)

// A file that somebody has changed is read after a moment of quiet. A program that writes it
// in place may not be done yet, and would lose the rest if the file were replaced. A program
// that never stops is answered now and then.
const (
	quietFor   = time.Second
	quietMost  = 5 * time.Second
	answerRate = 5 * time.Second
	answerOnce = 3
)

// calm decides when to read SSH's files again.
type calm struct {
	events  <-chan struct{} // of the file watch; nil: there is none
	noticed func()          // is called at each event
	limit   *rate.Limiter
	next    time.Time // the earliest time to answer an event

	first, last time.Time // of the events that are not answered yet; zero: there is none
}

func newCalm(events <-chan struct{}) *calm {
	return &calm{events: events, noticed: func() {}, limit: rate.NewLimiter(rate.Every(answerRate), answerOnce)}
}

// answered must be called after each look that found something to repair. It delays the answer
// to later events.
func (c *calm) answered() { c.next = time.Now().Add(min(c.limit.Reserve().Delay(), answerRate)) }

// wait returns when events are to be answered, after the time every if there is none, or when ring is
// closed. news says that it was ring. That does not wait for quiet, and the next call answers the events.
func (c *calm) wait(ctx context.Context, every time.Duration, ring <-chan struct{}) (news bool, err error) {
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

// hasEvents reports whether an event is not answered yet.
func (c *calm) hasEvents() bool { return !c.first.IsZero() }

func (c *calm) noteEvent() {
	c.noticed()
	c.last = time.Now()
	if c.first.IsZero() {
		c.first = c.last
	}
}

// untilAnswer returns the time until the files have been quiet for a moment, and an answer is due.
func (c *calm) untilAnswer() time.Duration {
	quiet := min(time.Until(c.last.Add(quietFor)), time.Until(c.first.Add(quietMost)))
	return max(quiet, time.Until(c.next))
}
