package system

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
)

// Session is the group of processes that one SSH login has started.
type Session struct {
	ID        string        // logind's session ID, or a synthetic ID if Unscoped
	Began     time.Duration // start time on CLOCK_MONOTONIC; distinguishes reused IDs
	Processes []Process     // excludes Ganeti's daemons and instances
	HasGaneti bool          // true if Ganeti runs in the scope, which then must not be stopped
	HasPanes  bool          // true if some processes run in the scopes of tmux panes

	// Unscoped is true if the processes run outside the systemd scope of any SSH session. Began is then
	// the start time of the oldest process.
	Unscoped bool
	From     netip.AddrPort // client address in the processes' SSH_CONNECTION; zero if unknown
	// OfOtherUsers is true if all processes belong to users other than root and the user whose sessions
	// are being listed.
	OfOtherUsers bool
}

const (
	// sessionsDir is where logind keeps a state file for each session. sd-login(3) reads the same
	// files.
	sessionsDir = "/run/systemd/sessions/"

	// transientDir is where systemd writes a unit file when it creates a scope.
	transientDir = "/run/systemd/transient/"
)

var sessionScope = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^/user\.slice/user-\d+\.slice/session-([a-z0-9]+)\.scope(?:/|$)`)
})

// ListSessions returns the SSH sessions of the user uid, except those that contain only Ganeti's
// processes. If the error is [ErrHidden], the list is still usable, but may be incomplete.
func (h *Systemd) ListSessions(uid int) ([]Session, error) {
	return h.ListSessionsWith(BeginFull(), uid)
}

// ListSessionsWith is like ListSessions, but the argument look specifies how recent cached process data
// must be. This lets a caller share one scan of /proc among several checks.
func (h *Systemd) ListSessionsWith(look Look, uid int) (list []Session, err error) {
	found, err := h.groupByScope(look)
	if err != nil {
		return nil, err
	}

	began := map[string]time.Duration{}
	listed := map[int]bool{}
	for id, members := range found.sessions {
		since, mayBeSSH := h.findStart(id)
		hasJustEnded := since == 0 && !slices.ContainsFunc(members, func(p Process) bool { return h.proc.Describe(p.ProcessID).IsRunning() })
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

// FindSessionID returns the ID of the logind session whose scope contains the process pid, or "" if
// there is none.
func FindSessionID(proc ProcDir, pid int) string {
	if m := sessionScope().FindStringSubmatch(readGroup(proc, pid)); m != nil {
		return m[1]
	}
	return ""
}

// omitGaneti returns members without Ganeti's processes, and reports whether it removed any.
func (h *Systemd) omitGaneti(members []Process) (others []Process, hasGaneti bool) {
	others = h.proc.OmitGaneti(h.at.In("/"), members)
	return others, len(others) < len(members)
}

// ScopeDelay is the longest expected delay between the start of a logind session and the creation of
// its systemd scope.
const ScopeDelay = 2 * time.Second

// findStart returns the start time of a logind session on CLOCK_MONOTONIC (0 if unknown), and whether
// it may be an SSH session. mayBeSSH is false in two cases. Either logind records a service other than
// sshd for the session, or nothing is known about the session and this node shares the machine
// (h.shared).
//
// When logind restarts, it forgets sessions whose connection has closed. The start time of such a
// session is taken from the unit file of its systemd scope instead.
func (h *Systemd) findStart(id string) (began time.Duration, mayBeSSH bool) {
	text, _ := os.ReadFile(h.at.In(sessionsDir + id))
	values := parseValues(string(text))
	if micros, err := strconv.ParseInt(values["MONOTONIC"], 10, 64); err == nil && values["SERVICE"] != "" {
		return time.Duration(micros) * time.Microsecond, strings.Contains(values["SERVICE"], "sshd")
	}
	info, err := os.Stat(h.at.In(transientDir + "session-" + id + ".scope"))
	if err != nil {
		return 0, !h.shared
	}
	const tick = 20 * time.Millisecond // allowance for file timestamps, which lag behind the clock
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

// maxSetup is the longest expected time between sshd's journal entry for a login and the start of the
// login's session.
const maxSetup = 2 * time.Minute

// FindSessionLogin searches the journal for the SSH login that opened the session s. ok is false if it
// finds none. The PID of the session's leader is also taken from the journal, because logind forgets
// the leader once a session has ended.
func (h *Systemd) FindSessionLogin(ctx context.Context, s Session) (l Login, ok bool, err error) {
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

// findLeader returns the PID of the process that opened the session s, according to logind's journal
// entries, or 0 if there is no such entry.
func (h *Systemd) findLeader(ctx context.Context, s Session) (pid int, err error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var entries []entry
	err = h.readJournal(ctx, []string{"MESSAGE_ID=" + sessionStarted, "SESSION_ID=" + s.ID}, func(line []byte) {
		if e, ok := parseEntry(line, h.boot, []string{"systemd-logind"}); ok && e.Session == s.ID {
			entries = append(entries, e)
		}
	})
	return selectLeader(entries, s), err
}

// selectLeader returns the PID of the leader of the session s. It takes the PID from the journal entry
// that is closest in time to the session's start, and returns 0 if no entry is within maxEntrySkew.
//
// Entries from before the session's start qualify too. journald uses its own wake-up time as an entry's
// timestamp, and may have woken up before the entry was sent.
func selectLeader(entries []entry, s Session) (pid int) {
	closest := maxEntrySkew
	for _, e := range entries {
		if distance := (e.monotonic() - s.Began).Abs(); distance < closest {
			pid, closest = e.Leader, distance
		}
	}
	return pid
}

// selectOpener picks the login that opened the session s. The given list holds the logins that were
// logged under the PID of the session's leader. Exactly one of them must be close to the session's
// start; otherwise selectOpener returns false. A slightly later login qualifies too, because journald
// may receive the login's entry after the session has begun.
func selectOpener(list []Login, s Session) (Login, bool) {
	list = slices.DeleteFunc(list, func(l Login) bool { return l.Monotonic < s.Began-maxSetup || l.Monotonic > s.Began+maxEntrySkew })
	if len(list) != 1 {
		return Login{}, false
	}
	return list[0], true
}

// maxEntrySkew is the largest expected difference between a journal entry's timestamp and the time at
// which the entry was sent.
const maxEntrySkew = 10 * time.Second
