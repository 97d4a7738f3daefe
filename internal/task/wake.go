package task

import (
	"context"
	"sync"
	"time"
)

// This file helps loops to sleep and wake up. [Pause] is a sleep that can end early, [Poke] wakes one
// loop, a [Bell] wakes any number of loops, and [Align] makes the periodic loops of a process wake
// together.
//
// Everything in this file is safe for concurrent use.

// Poke wakes the loop that reads c, without blocking. c must have a buffer for one signal, so that a
// loop that is busy receives the signal later.
func Poke(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Pause waits for d, or until c is readable or closed. If ctx is done first, it returns
// context.Cause(ctx). c may be nil.
func Pause(ctx context.Context, d time.Duration, c <-chan struct{}) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-c:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// Bell wakes all waiting goroutines at once. The zero Bell is ready to use.
type Bell struct {
	mu sync.Mutex
	ch chan struct{}
}

// Wait returns a channel that is closed by the next call of Ring. To avoid missing a change, call Wait
// before reading the data whose changes the bell signals.
func (b *Bell) Wait() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch == nil {
		b.ch = make(chan struct{})
	}
	return b.ch
}

// Ring wakes all waiting goroutines.
func (b *Bell) Ring() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.ch != nil {
		close(b.ch)
		b.ch = nil
	}
}
