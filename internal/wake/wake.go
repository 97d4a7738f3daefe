// Package wake helps loops to wait: with a pause that can end early, a signal for one
// loop, a bell for any number of them, and ticks at which the loops of a process wake together.
//
// Everything may be used concurrently.
package wake

import (
	"context"
	"sync"
	"time"
)

// Poke wakes the loop that reads c. c must have room for one signal. A busy loop finds
// the signal later.
func Poke(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Pause waits for d, or until c is readable or closed. If ctx ends first, it returns the
// cause. c may be nil.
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

// Wait returns a channel that closes at the next ring. To miss no change, call Wait
// before you read the data that the bell reports on.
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
