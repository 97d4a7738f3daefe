package task

import (
	"context"
	"math/rand/v2"
	"time"
)

// Backoff describes pauses that double from First up to Max. It has no state.
type Backoff struct{ First, Max time.Duration }

// Next returns the pause that follows last. Pass 0 for the first pause.
func (b Backoff) Next(last time.Duration) time.Duration {
	return min(max(2*last, b.First), b.Max)
}

// Jitter returns a random duration from d/2 to 3d/2, so that nodes do not all retry at once.
func Jitter(d time.Duration) time.Duration {
	if d <= 0 {
		return 0
	}
	return d/2 + rand.N(d)
}

// Retry calls try at once, and again after each pause of b, until it reports that it is done or
// returns an error. If ctx ends during a pause, Retry returns the cause.
func Retry(ctx context.Context, b Backoff, try func() (done bool, err error)) error {
	for pause := b.Next(0); ; pause = b.Next(pause) {
		if done, err := try(); done || err != nil {
			return err
		}
		if err := Pause(ctx, pause); err != nil {
			return err
		}
	}
}
