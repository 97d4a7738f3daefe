package logins

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/noded/system"
)

// Journal provides the entries that sshd writes to the systemd journal for successful logins.
// *system.Systemd implements it.
type Journal interface {
	FollowLogins(ctx context.Context, since time.Time, found func(system.Login)) error
	FindLogins(ctx context.Context, pids []int) ([]system.Login, error)
	FindLastLogin(ctx context.Context, since time.Time) (time.Duration, error)

	// SyncJournal waits until everything that was logged before the call has been processed.
	SyncJournal(ctx context.Context) error
}

const (
	// backlogWait is how long a search for revoked logins waits for a journal query: the initial one at
	// startup, or the lookup of an overdue entry.
	backlogWait = 500 * time.Millisecond

	// entrySlack is how far a journal entry's timestamp may lie before the start of the process that
	// sent the entry. journald uses its own wake-up time as the timestamp, and may have woken up before
	// the entry was sent.
	entrySlack = time.Second

	// maxReplay is the age above which a login from a downtime of noded is not written to the audit log.
	maxReplay = 24 * time.Hour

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

// followJournal processes sshd's login entries from the journal until ctx is done. It restarts
// journalctl with a backoff if that fails.
func (s *Sessions) followJournal(ctx context.Context) error {
	backoff := task.Backoff{First: minRetry, Max: maxRetry}
	for pause := minRetry; ; pause = backoff.Next(pause) {
		began := time.Now()
		s.loadBacklog(ctx)
		err := s.followLogins(ctx)
		if time.Since(began) > maxRetry {
			pause = minRetry
		}

		if ctx.Err() == nil {
			s.cfg.Log.Warn("cannot follow the journal; SSH logins are not audited meanwhile", zap.Error(err))
		}
		if err := task.Pause(ctx, pause, nil); err != nil {
			return err
		}
	}
}

// followLogins processes the logins that noded has missed, and then new ones, until journalctl exits.
// journalctl does not mark the end of the old entries, so a second query looks for the last of them.
func (s *Sessions) followLogins(ctx context.Context) error {
	since := cluster.PickEarlier(s.findReplayStart(), s.keyLogins.FindStart(time.Now()))
	defer s.keyLogins.NoteInterruption()

	ctx, cancel := context.WithCancel(ctx)
	var query task.Fanout
	defer query.Wait()
	defer cancel()

	query.Go(func() {
		_ = task.Retry(ctx, task.Backoff{First: minRetry, Max: maxRetry}, func() (bool, error) { // fails only if ctx is done
			end, err := s.cfg.Journal.FindLastLogin(ctx, since)
			if err == nil {
				s.keyLogins.ExpectEnd(end)
			}
			return err == nil, nil
		})
	})
	return s.cfg.Journal.FollowLogins(ctx, since, func(e system.Login) { s.noteLogin(ctx, e) })
}

// findReplayStart returns the time from which the audit log needs the journal: shortly before the last
// login that was audited, but no further back than about maxReplay.
func (s *Sessions) findReplayStart() time.Time {
	return time.Now().Add(s.findAuditStart() - system.ReadMonotonic() - time.Second)
}

// findAuditStart returns the time, on CLOCK_MONOTONIC, after which logins are written to the audit log.
func (s *Sessions) findAuditStart() time.Duration {
	return max(s.record.lastAudited(), system.ReadMonotonic()-maxReplay)
}

// loadBacklog loads the journal entries of the SSH connections that are already open. It looks them up
// by PID, since they may be months old.
func (s *Sessions) loadBacklog(ctx context.Context) {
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

func (s *Sessions) noteLogin(ctx context.Context, e system.Login) {
	s.logged.addEntry(e)
	s.logged.noteProgress(e.Monotonic)
	s.noteSSHDLine(e)

	// If sshd's settings are unknown, audit every login, but raise no alarm for another account.
	d, err := s.cfg.SSHD(ctx)
	if err != nil {
		d.Account = "root"
	}
	isManaged := d.isNamed(e.Account)
	s.keyLogins.Add(e, isManaged)
	s.counter.addLogin(err == nil && s.isAllowed(e, d))
	if err == nil && !isManaged {
		return
	}

	task.Poke(s.loggedIn)
	if s.record.hasPossibleKeys() {
		s.Wake()
	}
	if e.Monotonic > s.findAuditStart() {
		s.auditLogin(e)
	}
}
