package task

import (
	"context"
	"math/rand/v2"
	"time"
)

// Backoff describes exponential backoff: the delay starts at First and doubles up to Max. It holds no
// state.
type Backoff struct{ First, Max time.Duration }

// Next returns the delay to use after the previous delay, last. Pass 0 to get the first delay.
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

// Retry calls the given function until that function returns true or an error, waiting between attempts
// as b specifies. The first attempt is immediate. If ctx is done during a wait, Retry returns
// context.Cause(ctx).
func Retry(ctx context.Context, b Backoff, try func() (done bool, err error)) error {
	for pause := b.Next(0); ; pause = b.Next(pause) {
		if done, err := try(); done || err != nil {
			return err
		}
		if err := Pause(ctx, pause, nil); err != nil {
			return err
		}
	}
}
