package rpc

import (
	"context"
	"io"
	"sync"
	"time"

	"rolekey/internal/wake"
)

// Large bodies from callers below the candidate tier are read one at a time.
// Anybody can send them, and they must not make noded use much memory. A peer waits
// until the body before its own has been read, and must then send quickly.
const (
	freeBody  = 16 << 10        // bytes that need no turn
	largeTime = 2 * time.Second // for the rest
)

// turns lets one peer at a time read a large body. Each peer may have one call that
// waits.
type turns struct {
	turn chan struct{}

	mu   sync.Mutex
	here map[slotKey]bool // who reads or waits
}

func newTurns() *turns { return &turns{turn: make(chan struct{}, 1), here: map[slotKey]bool{}} }

// awaitTurn waits for the peer's turn. The returned function ends the turn; it may be
// called more than once.
func (t *turns) awaitTurn(ctx context.Context, key slotKey) (end func(), err error) {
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
	case t.turn <- struct{}{}:
		return sync.OnceFunc(func() { <-t.turn; leave() }), nil
	case <-ctx.Done():
		leave()
		return nil, errManyCalls
	}
}

// patientBody is a body that waits for a turn when it turns out to be large.
type patientBody struct {
	io.ReadCloser
	q    *Request
	key  slotKey
	free int    // bytes that may be read without a turn
	end  func() // nil: it has none
	err  error
}

// Read implements io.Reader.
func (b *patientBody) Read(p []byte) (int, error) {
	if b.free == 0 && b.end == nil && b.err == nil {
		b.err = b.awaitTurn()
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

func (b *patientBody) awaitTurn() error {
	ctx, cancel := context.WithTimeout(b.q.HTTP.Context(), quickCall)
	defer cancel()
	end, err := b.q.srv.turns.awaitTurn(ctx, b.key)
	if err != nil {
		return err
	}
	b.end = end
	b.q.conn.shortenBodyLimit(b.q, largeTime)
	return nil
}

// endTurn ends the turn.
func (b *patientBody) endTurn() {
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
		wake.Poke(c.srv.shortened)
	}
}
