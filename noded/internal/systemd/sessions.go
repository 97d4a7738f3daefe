package systemd

import (
	"context"
	"maps"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"rolekey/noded/internal/proctable"
	"rolekey/noded/processes"
)

// Session has the processes that one SSH login has started.
type Session struct {
	ID        string              // logind's, unless the session is Unscoped
	Began     time.Duration       // by CLOCK_MONOTONIC; an ID may be used again
	Processes []processes.Process // without Ganeti's
	HasGaneti bool                // its scope also has processes of Ganeti, and must not be stopped
	HasPanes  bool                // some processes are in the scopes of tmux

	// Unscoped says that the processes are in no scope of an SSH session. Began is the start of the oldest.
	Unscoped     bool
	From         netip.AddrPort // what their SSH_CONNECTION says; zero: nothing
	OfOtherUsers bool           // none of them is root's or the account's
}

const (
	sessionsDir  = "/run/systemd/sessions/"  // logind has a file for each session; sd-login(3) reads them, too
	transientDir = "/run/systemd/transient/" // systemd writes a file when it makes a scope
)

var sessionScope = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^/user\.slice/user-\d+\.slice/session-([a-z0-9]+)\.scope(?:/|$)`)
})

// ListSessions returns the SSH sessions of a user. It leaves out those that have only Ganeti's
// processes. With [ErrHidden] it returns a list, too.
func (h *Host) ListSessions(uid int) ([]Session, error) {
	return h.ListSessionsWith(proctable.BeginFull(), uid)
}

// ListSessionsWith is ListSessions for a caller that shares its look at the processes.
func (h *Host) ListSessionsWith(look proctable.Look, uid int) (list []Session, err error) {
	found, err := h.groupByScope(look)
	if err != nil {
		return nil, err
	}

	began := map[string]time.Duration{}
	listed := map[int]bool{}
	for id, members := range found.sessions {
		since, mayBeSSH := h.findStart(id)
		hasJustEnded := since == 0 && !slices.ContainsFunc(members, func(p processes.Process) bool { return h.proc.Describe(p.ID).IsRunning() })
		if mayBeSSH && !hasJustEnded && !isInOtherSlice(found.facts[members[0].PID].group, uid) {
			began[id] = since
		}
	}
	h.assignPanes(found, began, uid)

	for _, id := range slices.Sorted(maps.Keys(began)) {
		panes := h.listPaneProcesses(found, id)
		others, hasGaneti := h.omitGaneti(append(found.sessions[id], panes...))
		if len(others) > 0 {
			list = append(list, Session{ID: id, Began: began[id], Processes: others, HasGaneti: hasGaneti, HasPanes: len(panes) > 0})
		}
		for _, p := range others {
			listed[p.PID] = true
		}
	}

	if h.shared {
		return list, nil
	}

	unscoped, err := h.listUnscoped(found, listed, uid)
	return append(list, unscoped...), err
}

// FindSessionID returns the session in whose scope a process runs, or "".
func FindSessionID(proc processes.Dir, pid int) string {
	if m := sessionScope().FindStringSubmatch(readGroup(proc, pid)); m != nil {
		return m[1]
	}
	return ""
}

// omitGaneti returns the processes that are not Ganeti's, and whether there were any that are.
func (h *Host) omitGaneti(members []processes.Process) (others []processes.Process, hasGaneti bool) {
	others = h.proc.OmitGaneti(h.at.In("/"), members)
	return others, len(others) < len(members)
}

// ScopeDelay is how much later than a session its scope may have been made.
const ScopeDelay = 2 * time.Second

// findStart returns when a session began, or 0. A session counts as sshd's unless logind names another
// service. A restart of logind loses the sessions whose connection has ended; then the scope has the time.
func (h *Host) findStart(id string) (began time.Duration, mayBeSSH bool) {
	text, _ := os.ReadFile(h.at.In(sessionsDir + id))
	values := parseValues(string(text))
	if micros, err := strconv.ParseInt(values["MONOTONIC"], 10, 64); err == nil && values["SERVICE"] != "" {
		return time.Duration(micros) * time.Microsecond, strings.Contains(values["SERVICE"], "sshd")
	}
	info, err := os.Stat(h.at.In(transientDir + "session-" + id + ".scope"))
	if err != nil {
		return 0, !h.shared
	}
	const tick = 20 * time.Millisecond // the times of files lag behind the clock
	age := time.Since(info.ModTime())
	return (ReadMonotonic() - age + tick).Round(tick), true
}

func parseValues(text string) map[string]string {
	values := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		values[name] = value
	}
	return values
}

// sessionStarted is the MESSAGE_ID with which logind logs a new session.
const sessionStarted = "8d45620c1a4348dbb17410da57c60c66"

// maxSetup is the longest time between sshd's record of a login and the start of its session.
const maxSetup = 2 * time.Minute

// FindSessionLogin returns the login that opened a session; ok is false if the journal lacks it.
// logind forgets the leader of a session that has ended, but its entry in the journal names it.
func (h *Host) FindSessionLogin(ctx context.Context, s Session) (l Login, ok bool, err error) {
	if s.Unscoped {
		return h.findLoginFrom(ctx, s.From, s.Began)
	}
	leader, err := h.findLeader(ctx, s)
	if leader == 0 || err != nil {
		return Login{}, false, err
	}
	list, err := h.FindLogins(ctx, []int{leader})
	l, ok = selectOpener(list, s)
	return l, ok, err
}

// findLeader returns the PID of the process that opened a session, or 0.
func (h *Host) findLeader(ctx context.Context, s Session) (pid int, err error) {
	ctx, cancel := context.WithTimeout(ctx, queryLimit)
	defer cancel()
	var entries []entry
	err = h.readJournal(ctx, []string{"MESSAGE_ID=" + sessionStarted, "SESSION_ID=" + s.ID}, func(line []byte) {
		if e, ok := parseEntry(line, h.boot, []string{"systemd-logind"}); ok && e.Session == s.ID {
			entries = append(entries, e)
		}
	})
	return selectLeader(entries, s), err
}

// selectLeader returns the leader in the entry that is closest to the start of a session, or 0.
// journald dates an entry by when it woke up, which may be before the entry was sent.
func selectLeader(entries []entry, s Session) (pid int) {
	closest := lateEntry
	for _, e := range entries {
		if distance := (e.monotonic() - s.Began).Abs(); distance < closest {
			pid, closest = e.Leader, distance
		}
	}
	return pid
}

// selectOpener returns the leader's login if only one is close to the start of the session.
// journald may receive it after the session has begun.
func selectOpener(list []Login, s Session) (Login, bool) {
	list = slices.DeleteFunc(list, func(l Login) bool { return l.Monotonic < s.Began-maxSetup || l.Monotonic > s.Began+lateEntry })
	if len(list) != 1 {
		return Login{}, false
	}
	return list[0], true
}

// lateEntry is how far journald's time of an entry may be from the time at which it was sent.
const lateEntry = 10 * time.Second
