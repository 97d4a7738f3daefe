package services

import (
	"time"

	"rolekey/internal/task"
)

// Backoff delays after a failed update of the grants' files.
const (
	retryFirst  = 50 * time.Millisecond
	retryUrgent = 15 * time.Second // maximum delay while a service is waiting for files
	retryLast   = 10 * time.Minute // maximum delay if no service is waiting
)

// retry computes exponential backoff delays. Each is randomized to between 0.5 and 1.5 times its
// nominal value, so that many nodes do not call the master at the same moment.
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
