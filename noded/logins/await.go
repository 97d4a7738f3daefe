package logins

import (
	"context"
	"time"

	"rolekey/internal/wake"
)

// lookPause is the time between two looks at logins under way.
const lookPause = 20 * time.Millisecond

// Look returns an identifier for each login in progress. It stays the same until that login is
// decided.
type Look func() (map[string]bool, error)

// Await waits for the logins that are in progress when it starts, and reports whether all were
// decided in time. It serves one caller at a time. When a caller's turn comes, begin is called to
// supply the function that lists the logins.
func (s *Sessions) Await(ctx context.Context, wait time.Duration, begin func() (Look, error)) (bool, error) {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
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
		if wake.Pause(limit, lookPause, nil) != nil {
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
