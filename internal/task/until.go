package task

import (
	"context"
	"time"
)

// Until calls the given function repeatedly, until the function returns true or an error, or ctx is
// canceled. The first call is immediate, and the argument pause is the interval between calls.
func Until(ctx context.Context, pause time.Duration, done func() (bool, error)) error {
	tick := time.NewTicker(pause)
	defer tick.Stop()
	for {
		if ok, err := done(); ok || err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}
