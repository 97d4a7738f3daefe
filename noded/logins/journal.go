package logins

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/task"
	"rolekey/internal/wake"
	"rolekey/noded/internal/proctable"
	"rolekey/noded/internal/systemd"
	"rolekey/noded/processes"
)

// Journal has sshd's records of logins. *systemd.Host implements it.
type Journal interface {
	FollowLogins(ctx context.Context, since time.Time, found func(systemd.Login)) error
	FindLogins(ctx context.Context, pids []int) ([]systemd.Login, error)
}

const (
	backlogWait  = 500 * time.Millisecond // how long sweeps wait for the journal, after the start and for a lookup
	entrySlack   = time.Second            // journald dates an entry by when it woke up, which may be before it was sent
	maxReplay    = 24 * time.Hour         // older logins are not audited after a downtime
	minRetry     = time.Second            // until journalctl is started again
	maxRetry     = 10 * time.Minute
	entriesOfPID = 8   // more than one are forged
	pruneFrom    = 256 // PIDs in the table
)

// loginTable holds the journal's entries of the sshd processes that still run.
type loginTable struct {
	proc processes.Dir

	mu        sync.Mutex
	entries   map[int][]systemd.Login // by PID
	pruneAt   int
	readUntil time.Duration   // by CLOCK_MONOTONIC
	lookedUp  map[string]bool // the logins of the last lookup, by name
}

// noteProgress notes that the entries up to a time have been added.
func (t *loginTable) noteProgress(until time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.readUntil = max(t.readUntil, until)
}

// hasPassed reports whether the journal has been read beyond the time of a login. If the login has no
// entry then, it gets none: the entry was dropped or vacuumed, or its sshd logs elsewhere.
func (t *loginTable) hasPassed(l *login) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.lookedUp[l.name()] || l.findEarliestFileTime()+usualLogin <= t.readUntil+systemd.MeasureSuspension()
}

// addEntry keeps an entry if the process that has its PID can have written it.
func (t *loginTable) addEntry(e systemd.Login) {
	_, began := t.proc.Stat(e.PID)
	if began == 0 || isBefore(e, began) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	list := slices.DeleteFunc(t.entries[e.PID], func(o systemd.Login) bool { return isBefore(o, began) })
	if len(list) < entriesOfPID && !slices.Contains(list, e) {
		list = append(list, e)
	}
	t.entries[e.PID] = list
	if len(t.entries) > t.pruneAt {
		t.pruneEnded()
	}
}

func (t *loginTable) pruneEnded() {
	maps.DeleteFunc(t.entries, func(pid int, _ []systemd.Login) bool { _, began := t.proc.Stat(pid); return began == 0 })
	t.pruneAt = max(pruneFrom, 2*len(t.entries))
}

// findEntry returns the first entry that a process of the login wrote about its connection, or
// nil. Root can send later ones in the name of that process, but only after it was let in.
func (t *loginTable) findEntry(l *login) (first *systemd.Login) {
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

// isBefore reports whether an entry is older than a process. The start of a process is counted
// with the time in which the machine was suspended, and the entry's time without.
func isBefore(e systemd.Login, began time.Duration) bool {
	return e.Monotonic+systemd.MeasureSuspension()+entrySlack < began
}

// followJournal reads sshd's records of logins until ctx ends.
func (s *Sessions) followJournal(ctx context.Context) error {
	s.record.beginAudit(systemd.ReadMonotonic())
	backoff := task.Backoff{First: minRetry, Max: maxRetry}
	for pause := minRetry; ; pause = backoff.Next(pause) {
		began := time.Now()
		s.loadBacklog(ctx)
		err := s.cfg.Journal.FollowLogins(ctx, s.findReplayStart(), func(e systemd.Login) { s.noteLogin(ctx, e) })
		if time.Since(began) > maxRetry {
			pause = minRetry
		}
		if ctx.Err() == nil {
			s.cfg.Log.Warn("cannot follow the journal; SSH logins are not audited meanwhile", zap.Error(err))
		}
		if err := wake.Pause(ctx, pause, nil); err != nil {
			return err
		}
	}
}

// findReplayStart returns a time shortly before the last login that was audited.
func (s *Sessions) findReplayStart() time.Time {
	return time.Now().Add(-min(systemd.ReadMonotonic()-s.record.lastAudited(), maxReplay) - time.Second)
}

// loadBacklog looks up the connections that are open already. They may be months old.
func (s *Sessions) loadBacklog(ctx context.Context) {
	defer wake.Poke(s.loggedIn)
	defer s.Wake()
	defer s.backlogRead()
	asked := systemd.ReadMonotonic()
	list, err := s.listProcesses(proctable.ForSweep)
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
		s.logged.noteProgress(asked - loginWindow) // journald itself may be late
	}
}

func (s *Sessions) loadEntries(ctx context.Context, pids []int) error {
	entries, err := s.cfg.Journal.FindLogins(ctx, pids)
	for _, e := range entries {
		s.logged.addEntry(e)
	}
	return err
}

// awaitBacklog gives loadBacklog a moment, so that a removal that this node has missed does not
// end connections that the journal can identify.
func (s *Sessions) awaitBacklog(ctx context.Context) {
	if s.cfg.Journal != nil {
		_ = wake.Pause(ctx, backlogWait, s.backlog) // the sweep goes on in any case
		s.backlogRead()
	}
}

func (s *Sessions) noteLogin(ctx context.Context, e systemd.Login) {
	s.logged.addEntry(e)
	s.logged.noteProgress(e.Monotonic)
	if d, err := s.cfg.SSHD(ctx); err == nil && !d.isNamed(e.Account) {
		return
	}
	wake.Poke(s.loggedIn)
	if s.record.hasDoubts() {
		s.Wake()
	}
	if e.Monotonic > s.record.lastAudited() {
		s.auditLogin(e)
	}
}
