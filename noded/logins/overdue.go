package logins

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/internal/wake"
	"rolekey/noded/processes"
)

// Overdue entries
//
// A login's entry may be late, or may never come: sshd logs to a file, a Match block or its unit lowers
// the level, or journald has dropped the entry. No setting tells all of that. So noded has journald
// store what it has received, and then looks the login up. If there is no entry, the files decide.

// entryDelay is the age of a login from which its entry is overdue. journald wakes its readers only
// every 250 ms.
const entryDelay = 500 * time.Millisecond

// journalSyncer is a Journal that can wait until it has all that was logged before the call.
type journalSyncer interface {
	SyncJournal(ctx context.Context) error
}

// lookup asks for the entries of authenticated logins.
type lookup struct {
	names map[string]bool
	pids  []int
	done  chan struct{}
}

func (l *login) isOverdue() bool {
	return l.guessed && l.isAuthenticated() && processes.SinceBoot()-l.findEarliestFileTime() > entryDelay
}

// requestLookup has the logins without an entry looked up if one is overdue, and reports whether it has
// waited for that. It does not wait for an earlier lookup, so a journal that hangs delays only one survey.
func (s *Sessions) requestLookup(ctx context.Context, logins []*login) bool {
	if !slices.ContainsFunc(logins, (*login).isOverdue) {
		return false
	}

	q := lookup{names: map[string]bool{}, done: make(chan struct{})}
	for _, l := range logins {
		if l.logged == nil && l.isAuthenticated() {
			q.names[l.name()] = true
			q.pids = append(q.pids, l.findOldestProcess().PID)
		}
	}

	select {
	case s.lookups <- q:
		_ = wake.Pause(ctx, slack.Add(backlogWait), q.done) // the survey goes on in any case
		return true
	default:
		return false
	}
}

// serveLookups repeats each lookup until it succeeds, and returns when ctx ends.
func (s *Sessions) serveLookups(ctx context.Context, journal journalSyncer) error {
	for {
		select {
		case q := <-s.lookups:
			try := func() (bool, error) { return s.lookUpEntries(ctx, journal, q), nil }
			if err := task.Retry(ctx, task.Backoff{First: minRetry, Max: fileRetry}, try); err != nil {
				return err
			}
			close(q.done)
			s.Wake()
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// lookUpEntries reports whether the journal has answered.
func (s *Sessions) lookUpEntries(ctx context.Context, journal journalSyncer, q lookup) bool {
	err := journal.SyncJournal(ctx)
	if err == nil {
		err = s.loadEntries(ctx, q.pids)
	}
	if err != nil {
		s.cfg.Log.Debug("cannot look up open SSH connections in the journal", zap.Error(err))
		return false
	}

	s.logged.mu.Lock()
	defer s.logged.mu.Unlock()
	s.logged.lookedUp = q.names
	return true
}
