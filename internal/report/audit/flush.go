package audit

import (
	"context"
	"slices"
	"time"

	"rolekey/internal/task"
)

// Flush waits until the lines that were queued before the call are on the disk, in the file that the log's path
// names. It returns an error as soon as an attempt to write them has failed, or when ctx is done.
func (l *Log) Flush(ctx context.Context) error {
	if l == nil || l.cfg.Path == "" {
		return nil
	}

	done := make(chan error, 1)
	l.mu.Lock()
	l.flushes = append(l.flushes, done)
	l.mu.Unlock()
	task.Poke(l.wake)
	task.Poke(l.hurry)

	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		l.mu.Lock()
		defer l.mu.Unlock()
		l.flushes = slices.DeleteFunc(l.flushes, func(c chan error) bool { return c == done })
		return context.Cause(ctx)
	}
}

// AwaitRoom waits until at most half of the queue is in use, or until ctx is done. A caller that has many lines
// and may wait calls it before each Write, so that no line is dropped.
func (l *Log) AwaitRoom(ctx context.Context) error {
	if l == nil {
		return nil
	}
	for {
		drained := l.drained.Wait()
		l.mu.Lock()
		hasRoom := l.bytes <= maxQueue/2
		l.mu.Unlock()
		if hasRoom {
			return nil
		}

		select {
		case <-drained:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// FindFailure returns the time since which the log cannot be written, because of an error or because the disk
// does not answer. It returns the zero time while the log works, and never waits for the disk.
func (l *Log) FindFailure() time.Time {
	if l == nil {
		return time.Time{}
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failed.IsZero() && l.bytes > 0 && time.Since(l.progressed) > stallTime {
		return l.progressed
	}
	return l.failed
}

// WatchReplacements returns a channel that gets a value when the log has moved to a new file without a call of
// Reopen. The daemon then repeats the events with which each file should begin.
func (l *Log) WatchReplacements() <-chan struct{} {
	if l == nil {
		return nil
	}
	return l.replaced
}
