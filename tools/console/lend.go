package console

import (
	"context"
	"sync"
	"time"

	"rolekey/internal/slack"
)

// terminal is the state that all Screens share, because a process has only one terminal. Its mutex also
// guards the fields Screen.status and Screen.shown.
var terminal struct {
	sync.Mutex
	current *Screen       // the Screen that has set the status line last; nil if there is no such line
	loans   int           // the number of programs that may be prompting the user
	lentAt  time.Time     // when loans last rose above zero
	lentFor time.Duration // the total length of the loans that have ended
}

// LendTerminal leaves the terminal to another program, which may prompt the user there. It erases the
// status line, and no Screen draws one until reclaim is called. reclaim may be called more than once.
func LendTerminal() (reclaim func()) {
	terminal.Lock()
	defer terminal.Unlock()

	if terminal.current != nil {
		terminal.current.eraseStatus()
	}
	if terminal.loans == 0 {
		terminal.lentAt = time.Now()
	}
	terminal.loans++
	return sync.OnceFunc(reclaimTerminal)
}

func reclaimTerminal() {
	terminal.Lock()
	defer terminal.Unlock()

	terminal.loans--
	if terminal.loans > 0 {
		return
	}

	terminal.lentFor += time.Since(terminal.lentAt)
	if terminal.current != nil {
		terminal.current.drawStatus()
	}
}

// readOwnClock returns the time of a clock that stands still while the terminal is lent.
func readOwnClock() time.Time {
	terminal.Lock()
	defer terminal.Unlock()

	if terminal.loans > 0 {
		return terminal.lentAt.Add(-terminal.lentFor)
	}
	return time.Now().Add(-terminal.lentFor)
}

// WithPatience is like slack.WithTimeout, but does not count the time during which the terminal is lent.
// Use it for a short limit on a request to the master, for which ssh may have to ask for a password.
// When the limit has passed, the context is canceled with the cause context.DeadlineExceeded.
func WithPatience(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	const minPause = 10 * time.Millisecond
	ctx, cancel := context.WithCancelCause(ctx)
	end := readOwnClock().Add(slack.Add(limit))

	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		defer cancel(context.DeadlineExceeded)
		for ctx.Err() == nil && readOwnClock().Before(end) {
			select {
			case <-time.After(max(minPause, end.Sub(readOwnClock()))):
			case <-ctx.Done():
			}
		}
	}()

	return ctx, func() { cancel(nil); <-stopped }
}
