package services

import (
	"time"

	"rolekey/internal/task"
)

// Pauses after a failure.
const (
	retryFirst  = 50 * time.Millisecond
	retryUrgent = 15 * time.Second // at most, while a service waits for something
	retryLast   = 10 * time.Minute // at most
)

// retry makes growing pauses. Each is between half and one and a half of its length, so that
// many nodes do not ask at the same moment.
type retry struct{ pause time.Duration }

func (r *retry) next(urgent bool) time.Duration {
	last := retryLast
	if urgent {
		last = retryUrgent
	}
	r.pause = task.Backoff{First: retryFirst, Max: last}.Next(r.pause)
	return task.Jitter(r.pause)
}

func (r *retry) reset() { r.pause = 0 }
