package rpc

import (
	"context"
	"io"
	"sync/atomic"
	"time"

	"rolekey/internal/wake"
)

const (
	longestRound  = time.Second
	shortestRound = 10 * time.Millisecond
	// writeSlack is how much longer than the limit of its method a call may take to
	// send its answer.
	writeSlack = 30 * time.Second
)

// enforceDeadlines enforces the time limits for calls, slow bodies, slow readers and idle
// connections until ctx ends. It sleeps until the first limit can end, but at least for one
// round, by which it may be late. A timer for each call would cost more than all other checks
// of the call, because each timer wakes the poller of the runtime.
func (s *Server) enforceDeadlines(ctx context.Context) {
	round := min(max(min(s.limits.Idle, s.limits.Body)/4, shortestRound), longestRound)
	for {
		pause := max(round, s.inspectAll(time.Now()))
		if wake.Pause(ctx, wake.Align(pause), s.shortened) != nil {
			return
		}
	}
}

// inspectAll inspects each connection, and returns the time until a limit can end next. Calls
// and connections that begin meanwhile have at least the shortest limit.
func (s *Server) inspectAll(now time.Time) time.Duration {
	next := min(s.limits.Idle, s.limits.Body, s.shortestCall)
	for _, c := range s.conns.listConnections() {
		next = min(next, c.enforceLimits(now))
	}
	return next
}

// enforceLimits ends the calls of a connection that are over their time. It closes the
// connection if it has been idle for too long, or if a call cannot be ended
// otherwise. It returns the time until the first of the connection's limits ends.
func (c *conn) enforceLimits(now time.Time) (next time.Duration) {
	var late []context.CancelCauseFunc
	c.mu.Lock()
	next = c.srv.limits.Idle
	if c.calls == 0 {
		next -= now.Sub(c.idleSince)
	}
	hangs := next < 0
	for q := c.first; q != nil; q = q.next {
		if q.cancel != nil && now.After(q.deadline) {
			late = append(late, q.cancel)
		}
		hangs = hangs || now.After(q.deadline.Add(writeSlack)) || (q.body != nil && q.body.isLate(now))
		next = min(next, q.findFirstLimit().Sub(now))
	}
	c.mu.Unlock()
	for _, cancel := range late {
		cancel(context.DeadlineExceeded)
	}
	if hangs {
		c.abort()
	}
	return next
}

// findFirstLimit returns when the time of the call ends, or that of its body if this is earlier.
// The caller holds the connection's mu.
func (q *Request) findFirstLimit() time.Time {
	if q.body != nil && !q.body.done.Load() && q.body.by.Before(q.deadline) {
		return q.body.by
	}
	return q.deadline
}

// link and unlink keep the list of calls in flight. The caller holds mu.
func (c *conn) link(q *Request) {
	c.calls++
	c.busy.Store(true)
	q.next = c.first
	if c.first != nil {
		c.first.prev = q
	}
	c.first = q
}

func (c *conn) unlink(q *Request) {
	c.calls--
	c.busy.Store(c.calls > 0)
	if q.prev != nil {
		q.prev.next = q.next
	} else {
		c.first = q.next
	}
	if q.next != nil {
		q.next.prev = q.prev
	}
	c.idleSince = time.Now()
}

// setDeadlines makes enforceDeadlines end the call's context at its deadline, and its
// connection if the body is late.
func (c *conn) setDeadlines(q *Request, cancel context.CancelCauseFunc) {
	c.mu.Lock()
	defer c.mu.Unlock()
	q.cancel = cancel
}

// callContext is the context of a call. It ends at the deadline, or up to one round
// of enforceDeadlines later. Effect finds the call by it.
type callContext struct {
	context.Context
	q *Request
}

// Deadline implements context.Context.
func (c *callContext) Deadline() (time.Time, bool) { return c.q.deadline, true }

// Err implements context.Context.
func (c *callContext) Err() error {
	err := c.Context.Err()
	if err != nil && context.Cause(c.Context) == context.DeadlineExceeded {
		return context.DeadlineExceeded
	}
	return err
}

// Value implements context.Context.
func (c *callContext) Value(key any) any {
	if key == (requestKey{}) {
		return c.q
	}
	return c.Context.Value(key)
}

// timedBody is a body that must arrive within a time limit.
type timedBody struct {
	io.ReadCloser
	by   time.Time
	done atomic.Bool
}

// Read implements io.Reader.
func (b *timedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil {
		b.done.Store(true)
	}
	return n, err
}

func (b *timedBody) isLate(now time.Time) bool { return !b.done.Load() && now.After(b.by) }
