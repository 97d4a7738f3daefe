package logins

import (
	"context"
	"time"

	"rolekey/internal/task"
)

// pollInterval is the polling interval while waiting for logins that are in progress.
const pollInterval = 20 * time.Millisecond

// Look is a function that lists the SSH logins in progress, as a set of identifiers. A login keeps its
// identifier until sshd has accepted or rejected it.
type Look func() (map[string]bool, error)

// Await waits, at most for the given duration, for the SSH logins that are currently in progress, and
// reports whether all of them were accepted or rejected in time. Calls are serialized. When the earlier
// calls have finished, Await invokes the callback "begin", which returns a function for listing the
// logins.
func (s *Sessions) Await(ctx context.Context, wait time.Duration, begin func() (Look, error)) (bool, error) {
	select {
	case s.awaitLock <- struct{}{}:
		defer func() { <-s.awaitLock }()
	case <-ctx.Done():
		return false, context.Cause(ctx)
	}
	look, err := begin()
	if err != nil {
		return false, err
	}
	return await(ctx, wait, look)
}

func await(ctx context.Context, wait time.Duration, look Look) (bool, error) {
	limit, cancel := context.WithTimeout(ctx, wait)
	defer cancel()

	waiting, err := look()
	for err == nil && len(waiting) > 0 {
		if task.Pause(limit, pollInterval, nil) != nil {
			return false, context.Cause(ctx)
		}

		var now map[string]bool
		now, err = look()
		for id := range waiting {
			if !now[id] {
				delete(waiting, id)
			}
		}
	}
	return err == nil, err
}
