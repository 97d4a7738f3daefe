package logins

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/noded/system"
)

// Overdue journal entries
//
// A login's journal entry may be late, or may never arrive: sshd may log to a file, a Match block or
// sshd's unit may lower the log level, or journald may drop the entry. The configuration does not
// reveal all of these cases. So noded asks journald to store what it has received, and then looks the
// login up. If there is still no entry, the login is identified by the ExposeAuthInfo files.

// entryDelay is how long after a login its journal entry is considered overdue. It allows for journald
// notifying its readers only every 250 ms.
const entryDelay = 500 * time.Millisecond

// lookup is a request to serveLookups to search the journal for the entries of some authenticated
// logins.
type lookup struct {
	names map[string]bool
	pids  []int
	done  chan struct{}
}

func (l *login) isOverdue() bool {
	return l.guessed && l.isAuthenticated() && system.SinceBoot()-l.findEarliestFileTime() > entryDelay
}

// requestLookup starts a journal lookup for the logins that lack an entry, if the entry of at least one
// is overdue, and waits briefly for the result. It reports whether it started a lookup. While an
// earlier lookup is running, it returns false at once, so a hanging journal delays only one call.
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
		_ = task.Pause(ctx, slack.Add(backlogWait), q.done) // continue even if the lookup has not finished
		return true
	default:
		return false
	}
}

// serveLookups handles the journal lookups sent on s.lookups, and retries each until it succeeds. It
// returns when ctx is done.
func (s *Sessions) serveLookups(ctx context.Context) error {
	for {
		select {
		case q := <-s.lookups:
			try := func() (bool, error) { return s.lookUpEntries(ctx, q), nil }
			if err := task.Retry(ctx, task.Backoff{First: minRetry, Max: fileRetry}, try); err != nil {
				return err
			}
			close(q.done)
			s.Wake()
			task.Poke(s.unseen.wanted)
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// lookUpEntries syncs the journal, and loads the entries of the logins in q into s.logged. It reports
// whether the query succeeded, even if it found nothing.
func (s *Sessions) lookUpEntries(ctx context.Context, q lookup) bool {
	err := s.cfg.Journal.SyncJournal(ctx)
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
