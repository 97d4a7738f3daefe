package rpc

import (
	"context"
	"io"
	"sync/atomic"
	"time"

	"rolekey/internal/task"
)

const (
	longestRound  = time.Second
	shortestRound = 10 * time.Millisecond
	// writeSlack is the extra time, beyond its method's timeout, that a call has to send its reply
	// before the connection is closed.
	writeSlack = 30 * time.Second
)

// enforceDeadlines enforces the timeouts for calls, slow request bodies, slow readers and idle
// connections until ctx is done. It sleeps until the earliest possible deadline. Each sleep has a short
// minimum length, so a timeout may be enforced slightly late.
//
// One loop is used instead of a timer for each call. Each timer would wake the runtime's poller, and
// that costs more than all other checks of a call.
func (s *Server) enforceDeadlines(ctx context.Context) {
	round := min(max(min(s.limits.Idle, s.limits.Body)/4, shortestRound), longestRound)
	for {
		pause := max(round, s.inspectAll(time.Now()))
		if task.Pause(ctx, task.Align(pause), s.shortened) != nil {
			return
		}
	}
}

// inspectAll enforces the timeouts of each connection, and returns the time until the next possible
// deadline. The result is at most the shortest configured timeout, so it also covers calls and
// connections that begin in the meantime.
func (s *Server) inspectAll(now time.Time) time.Duration {
	next := min(s.limits.Idle, s.limits.Body, s.shortestCall)
	for _, c := range s.conns.listConnections() {
		next = min(next, c.enforceLimits(now))
	}
	return next
}

// enforceLimits cancels the connection's calls that are past their deadline. It closes the connection
// if it has been idle for too long, if a request body is overdue, or if a call still runs writeSlack
// after its deadline. It returns the time until the connection's next deadline.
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

// findFirstLimit returns the call's deadline, or the deadline for reading its body if that is earlier
// and the body is still incomplete. The caller must hold q.conn.mu.
func (q *Request) findFirstLimit() time.Time {
	if q.body != nil && !q.body.done.Load() && q.body.by.Before(q.deadline) {
		return q.body.by
	}
	return q.deadline
}

// link adds q to the connection's list of calls in flight; unlink removes it. The caller must hold
// c.mu.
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

// setDeadlines registers cancel, which enforceDeadlines calls when the request q is past its deadline.
// If the request body is overdue, enforceDeadlines closes the connection instead.
func (c *conn) setDeadlines(q *Request, cancel context.CancelCauseFunc) {
	c.mu.Lock()
	defer c.mu.Unlock()
	q.cancel = cancel
}

// callContext is the context passed to a handler. enforceDeadlines cancels it at the call's deadline,
// or up to one check interval later. It also carries the Request, which Effect needs.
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
