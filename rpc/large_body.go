package rpc

import (
	"context"
	"io"
	"sync"
	"time"

	"rolekey/internal/task"
)

// Large request bodies from callers that are not master candidates are read one at a time, because
// anybody can send them and they must not make noded use much memory. A peer waits until the previous
// large body has been read, and must then send its own quickly.
const (
	freeBody  = 16 << 10        // bytes of a body that are read without waiting for other peers
	largeTime = 2 * time.Second // timeout for the rest of the body, once the wait is over
)

// bodyQueue lets the server read only one large request body at a time. Each peer may have at most one
// call in the queue.
type bodyQueue struct {
	readLock chan struct{}

	mu   sync.Mutex
	here map[slotKey]bool // peers whose body is being read or is waiting to be read
}

func newBodyQueue() *bodyQueue {
	return &bodyQueue{readLock: make(chan struct{}, 1), here: map[slotKey]bool{}}
}

// acquireReadLock waits until a large request body from the given peer may be read. It fails if that peer
// already has a call in the queue, or if ctx is done. The returned function lets the next peer proceed,
// and may be called more than once.
func (t *bodyQueue) acquireReadLock(ctx context.Context, key slotKey) (end func(), err error) {
	t.mu.Lock()
	if t.here[key] {
		t.mu.Unlock()
		return nil, errManyCalls
	}
	t.here[key] = true
	t.mu.Unlock()

	leave := func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.here, key)
	}
	select {
	case t.readLock <- struct{}{}:
		return sync.OnceFunc(func() { <-t.readLock; leave() }), nil
	case <-ctx.Done():
		leave()
		return nil, errManyCalls
	}
}

// queuedBody wraps a request body so that only one large body is read at a time. After the first
// freeBody bytes, Read waits until no other large body is being read.
type queuedBody struct {
	io.ReadCloser
	q    *Request
	key  slotKey
	free int    // bytes that may still be read before queueing behind other large bodies
	end  func() // lets the next large body proceed; nil until this body has acquired the read lock
	err  error
}

// Read implements io.Reader.
func (b *queuedBody) Read(p []byte) (int, error) {
	if b.free == 0 && b.end == nil && b.err == nil {
		b.err = b.acquireReadLock()
	}
	if b.err != nil {
		return 0, b.err
	}

	if b.end == nil && len(p) > b.free {
		p = p[:b.free]
	}
	n, err := b.ReadCloser.Read(p)
	if b.end == nil {
		b.free -= n
	}
	return n, err
}

func (b *queuedBody) acquireReadLock() error {
	ctx, cancel := context.WithTimeout(b.q.HTTP.Context(), quickCall)
	defer cancel()
	end, err := b.q.srv.bodyQueue.acquireReadLock(ctx, b.key)
	if err != nil {
		return err
	}
	b.end = end
	b.q.conn.shortenBodyLimit(b.q, largeTime)
	return nil
}

// releaseReadLock lets the next large request body be read, if this body was holding up the queue.
func (b *queuedBody) releaseReadLock() {
	if b.end != nil {
		b.end()
	}
}

// shortenBodyLimit shortens the time in which a call's body must arrive.
func (c *conn) shortenBodyLimit(q *Request, within time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if by := time.Now().Add(within); q.body != nil && by.Before(q.body.by) {
		q.body.by = by
		task.Poke(c.srv.shortened)
	}
}
