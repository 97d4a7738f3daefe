package loginreader

import (
	"context"
	"time"

	"rolekey/internal/task"
	"rolekey/noded/system"
)

// follower runs the query that delivers logins as they happen. Only one goroutine may use it.
type follower struct {
	reader *Reader
	cancel context.CancelFunc
	ended  chan error // gets the query's result; nil while no query runs

	began time.Time
	retry time.Duration // the delay after the previous failure
}

func (f *follower) isRunning() bool { return f.ended != nil }

// restart ends the running query, if any, and starts one at the given mark.
func (f *follower) restart(ctx context.Context, from system.Mark) {
	f.stop()

	ctx, f.cancel = context.WithCancel(ctx)
	ended := make(chan error, 1)
	f.ended = ended
	f.began = time.Now()

	go func() {
		ended <- task.Contain(func() error {
			return f.reader.cfg.Journal.FollowLogins(ctx, from, func(e system.Login) { f.reader.deliver(ctx, e) })
		})
	}()
}

// stop ends the query, and waits until it delivers no more logins.
func (f *follower) stop() {
	if f.isRunning() {
		f.cancel()
		<-f.ended
		f.ended = nil
	}
}

// noteEnd records that the caller has received from f.ended. It returns how long to wait before a restart.
func (f *follower) noteEnd() time.Duration {
	f.cancel()
	f.ended = nil

	if time.Since(f.began) > comparePause {
		f.retry = 0
	}
	f.retry = task.Backoff{First: minRetry, Max: comparePause}.Next(f.retry)
	return f.retry
}
