package logins

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/task"
	"rolekey/noded/loginreader"
	"rolekey/noded/system"
)

// Journal provides the entries that sshd writes to the systemd journal for successful logins.
// *system.Systemd implements it.
type Journal interface {
	loginreader.Journal
	FindLogins(ctx context.Context, pids []int) ([]system.Login, error)
}

const (
	// backlogWait is how long a search for revoked logins waits for a journal query: the initial one at
	// startup, or the lookup of an overdue entry.
	backlogWait = 500 * time.Millisecond

	// entrySlack is how far a journal entry's timestamp may lie before the start of the process that
	// sent the entry. journald uses its own wake-up time as the timestamp, and may have woken up before
	// the entry was sent.
	entrySlack = time.Second

	// minRetry and maxRetry bound the backoff before a failed journalctl is started again.
	minRetry = time.Second
	maxRetry = 10 * time.Minute

	// maxEntriesPerPID is the maximum number of journal entries kept for one process. sshd logs only one,
	// so any further entries are forged.
	maxEntriesPerPID = 8

	// pruneFrom keeps a small loginTable from being cleaned up too often. After the table has dropped
	// the entries of exited processes, it must grow beyond this number of PIDs before the next cleanup.
	pruneFrom = 256
)

// loginTable caches the journal's login entries for the sshd processes that are still running.
type loginTable struct {
	proc system.ProcDir

	mu        sync.Mutex
	entries   map[int][]system.Login // keyed by the PID that logged them
	pruneAt   int
	readUntil time.Duration   // how far the journal has been read, on CLOCK_MONOTONIC
	lookedUp  map[string]bool // names of the logins that the latest journal lookup covered
}

// noteProgress records that the journal's entries up to the time until have been added to the table.
func (t *loginTable) noteProgress(until time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.readUntil = max(t.readUntil, until)
}

// hasPassed reports whether the journal has been read past the point where the entry for l would be. If
// l has no entry by then, it will not get one: the entry was dropped or vacuumed, or the login's sshd
// logs elsewhere.
func (t *loginTable) hasPassed(l *login) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lookedUp[l.name()] || l.findEarliestFileTime()+usualLogin <= t.readUntil+system.MeasureSuspension()
}

// addEntry stores the journal entry e if the process that wrote the entry still exists. If the process
// with e.PID is newer than the entry, the PID has been reused, and the entry is ignored.
func (t *loginTable) addEntry(e system.Login) {
	_, began := t.proc.Stat(e.PID)
	if began == 0 || isBefore(e, began) {
		return
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	list := slices.DeleteFunc(t.entries[e.PID], func(o system.Login) bool { return isBefore(o, began) })
	if len(list) < maxEntriesPerPID && !slices.Contains(list, e) {
		list = append(list, e)
	}
	t.entries[e.PID] = list

	if len(t.entries) > t.pruneAt {
		t.pruneEnded()
	}
}

func (t *loginTable) pruneEnded() {
	maps.DeleteFunc(t.entries, func(pid int, _ []system.Login) bool { _, began := t.proc.Stat(pid); return began == 0 })
	t.pruneAt = max(pruneFrom, 2*len(t.entries))
}

// findEntry returns the earliest journal entry that a process of l wrote about the login's connection,
// or nil. Later entries may be forged: once logged in as root, a client can write entries in the name
// of that process.
func (t *loginTable) findEntry(l *login) (first *system.Login) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, p := range l.serves {
		for _, e := range t.entries[p.PID] {
			if !isBefore(e, p.Began) && (e.From == l.conn.Remote || !e.From.IsValid() || !l.conn.Remote.IsValid()) &&
				(first == nil || e.Monotonic < first.Monotonic) {
				first = &e
			}
		}
	}
	return first
}

// isBefore reports whether the journal entry e predates the given start time of a process. Start times
// include the time for which the machine was suspended, but journal timestamps do not. So isBefore adds
// that time to the entry's timestamp.
func isBefore(e system.Login, began time.Duration) bool {
	return e.Monotonic+system.MeasureSuspension()+entrySlack < began
}

// retryBacklog calls loadBacklog until it succeeds, or until ctx is done.
func (s *Sessions) retryBacklog(ctx context.Context) error {
	return task.Retry(ctx, task.Backoff{First: minRetry, Max: maxRetry}, func() (bool, error) { return s.loadBacklog(ctx), nil })
}

// loadBacklog loads the journal entries of the SSH connections that are already open. It looks them up
// by PID, since they may be months old. It reports whether the lookup has succeeded.
func (s *Sessions) loadBacklog(ctx context.Context) bool {
	defer task.Poke(s.loggedIn)
	defer s.Wake()
	defer s.backlogRead()

	asked := system.ReadMonotonic()
	list, err := s.listProcesses(system.ForCleanup)
	var pids []int
	for _, p := range list {
		if p.ServesConnection() {
			pids = append(pids, p.PID)
		}
	}
	if err == nil {
		err = s.loadEntries(ctx, pids)
	}

	if err != nil && ctx.Err() == nil {
		s.cfg.Log.Warn("cannot look up open SSH connections in the journal", zap.Error(err))
	}
	if err == nil {
		// Leave a margin, because journald may not have stored the most recent entries yet.
		s.logged.noteProgress(asked - loginWindow)
	}
	return err == nil
}

func (s *Sessions) loadEntries(ctx context.Context, pids []int) error {
	entries, err := s.cfg.Journal.FindLogins(ctx, pids)
	for _, e := range entries {
		s.logged.addEntry(e)
	}
	return err
}

// awaitBacklog waits up to backlogWait for the first loadBacklog to finish. Otherwise a revocation that
// is applied right after startup could end unrelated connections that the journal would have
// identified.
func (s *Sessions) awaitBacklog(ctx context.Context) {
	if s.cfg.Journal != nil {
		_ = task.Pause(ctx, backlogWait, s.backlog) // continue even if the wait was interrupted
		s.backlogRead()
	}
}
