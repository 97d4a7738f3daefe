package loginreader

import (
	"context"
	"errors"
	"sync"
	"time"

	"rolekey/internal/report/audit"
	"rolekey/internal/task"
	"rolekey/noded/loginreader/tally"
	"rolekey/noded/system"
)

const (
	// maxBacklog is the largest number of logins and checkpoints that wait in memory. Further logins stay in the
	// journal, which is read again when the backlog has drained.
	maxBacklog = 20000

	// countWait is the longest time for which a count waits for further logins.
	countWait = 30 * time.Second
)

var errBacklogFull = errors.New("too many logins wait for the audit log")

// checkpoint marks the place in the backlog at which all logins before a position have passed.
type checkpoint struct {
	position position
	audited  time.Duration // see Config.NoteAudited; the recorder sets it

	// If result is not nil, it gets failure, the comparison's error, once the audit log has the logins.
	result  chan<- error
	failure error

	stored chan struct{} // if not nil, it is closed after the attempt to store the position
}

// item is an element of the backlog. It has a checkpoint, or else a login.
type item struct {
	login      system.Login
	checkpoint *checkpoint
}

// recorder writes the logins to the audit log, and then stores the position.
type recorder struct {
	cfg     Config
	wake    chan struct{}   // wakes writeLogins
	rewinds chan position   // asks the Reader to read again from a position, and to call resume
	resumed chan struct{}   // signals the call of resume
	passed  chan checkpoint // holds the newest checkpoint for storePositions

	mu            sync.Mutex
	backlog       []item
	hasOverflowed bool // true if a login was dropped, so that no later position may be stored

	// The following fields belong to writeLogins.
	tally   tally.Tally
	earlier earlierLines
	last    position      // the position of the last checkpoint
	skipped time.Duration // the time of this boot up to which the log needs no logins
	audited time.Duration // the time of this boot's newest login that the log has got
}

func newRecorder(cfg Config, start position, skipped time.Duration) *recorder {
	return &recorder{
		cfg:     cfg,
		wake:    make(chan struct{}, 1),
		rewinds: make(chan position),
		resumed: make(chan struct{}, 1),
		passed:  make(chan checkpoint, 1),
		earlier: earlierLines{cfg: cfg, horizon: cfg.Now()},
		last:    start,
		skipped: skipped,
	}
}

func (r *recorder) addLogin(e system.Login) { r.addItem(item{login: e}) }

func (r *recorder) addCheckpoint(c checkpoint) {
	if r.addItem(item{checkpoint: &c}) {
		return
	}
	if c.result != nil {
		c.result <- errBacklogFull
	}
	if c.stored != nil {
		close(c.stored)
	}
}

// addItem appends to the backlog, and reports whether there was room. It does not wait.
func (r *recorder) addItem(i item) bool {
	defer task.Poke(r.wake)
	r.mu.Lock()
	defer r.mu.Unlock()

	r.hasOverflowed = r.hasOverflowed || len(r.backlog) >= maxBacklog
	if !r.hasOverflowed {
		r.backlog = append(r.backlog, i)
	}
	return !r.hasOverflowed
}

// takeItem removes the first item from the backlog. If there is none, ok is false, and needsRewind says whether
// logins were dropped.
func (r *recorder) takeItem() (i item, ok, needsRewind bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if len(r.backlog) == 0 {
		r.backlog = nil
		return item{}, false, r.hasOverflowed
	}
	i = r.backlog[0]
	r.backlog = r.backlog[1:]
	return i, true, false
}

// resume makes the backlog accept items again, after the Reader has received from r.rewinds.
func (r *recorder) resume() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.hasOverflowed = false
	task.Poke(r.resumed)
}

// writeLogins works through the backlog until ctx is done.
func (r *recorder) writeLogins(ctx context.Context) error {
	var countsDue time.Time // zero if there is no count
	for ctx.Err() == nil {
		if !countsDue.IsZero() && !time.Now().Before(countsDue) {
			r.writeEvents(ctx, r.tally.Drain())
		}
		if !r.tally.HasCounts() {
			countsDue = time.Time{}
		} else if countsDue.IsZero() {
			countsDue = time.Now().Add(countWait)
		}

		switch i, ok, needsRewind := r.takeItem(); {
		case i.checkpoint != nil:
			r.passCheckpoint(ctx, *i.checkpoint)
		case ok:
			r.writeLogin(ctx, i.login)
		case needsRewind:
			r.rewind(ctx)
		case countsDue.IsZero():
			_ = task.Pause(ctx, time.Hour, r.wake) // the loop's condition handles cancellation
		default:
			_ = task.Pause(ctx, time.Until(countsDue), r.wake)
		}
	}
	return context.Cause(ctx)
}

func (r *recorder) writeLogin(ctx context.Context, e system.Login) {
	if e.Boot == r.cfg.Boot {
		if e.Monotonic <= r.skipped {
			return
		}
		r.audited = max(r.audited, e.Monotonic)
	}

	event := r.cfg.Describe(ctx, e)
	if isLogged, err := r.earlier.claimLogin(ctx, e, event); err == nil && !isLogged {
		r.writeEvents(ctx, r.tally.Add(event))
	}
}

// writeEvents gives the events to the audit log, and waits for room in its queue. It drops them only if ctx is done,
// after which no position is stored.
func (r *recorder) writeEvents(ctx context.Context, events []audit.Event) {
	for _, e := range events {
		if r.cfg.Audit.AwaitRoom(ctx) == nil {
			r.cfg.Audit.Write(e)
		}
	}
}

// passCheckpoint writes the counts, and hands the checkpoint to storePositions.
func (r *recorder) passCheckpoint(ctx context.Context, c checkpoint) {
	r.writeEvents(ctx, r.tally.Drain())
	if ctx.Err() != nil {
		return
	}
	if c.result != nil {
		c.result <- c.failure
	}

	r.last = c.position
	r.earlier.forgetBefore(c.position)
	c.audited = r.audited
	select {
	case <-r.passed: // replace a checkpoint that is not stored yet
	default:
	}
	r.passed <- c
}

// rewind has the Reader deliver the logins after the last checkpoint again. The log already has some of them.
func (r *recorder) rewind(ctx context.Context) {
	r.writeEvents(ctx, r.tally.Drain())
	r.earlier = earlierLines{cfg: r.cfg, horizon: r.cfg.Now()}

	select {
	case r.rewinds <- r.last:
		<-r.resumed
	case <-ctx.Done():
	}
}
