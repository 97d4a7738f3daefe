package systemd

import (
	"context"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"rolekey/noded/processes"
)

// Session is a session of logind that sshd has opened, and that has processes.
type Session struct {
	ID        string
	Began     time.Duration       // by CLOCK_MONOTONIC; an ID may be used again
	Processes []processes.Process // without Ganeti's
	HasGaneti bool                // its scope also has processes of Ganeti, and must not be stopped
	HasPanes  bool                // some processes are in the scopes of tmux
}

// sessionsDir has a file for each session. sd-login(3) reads the same files.
const sessionsDir = "/run/systemd/sessions/"

// sessionScope matches a line of /proc/PID/cgroup, in systemd's hierarchy of either version.
var sessionScope = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?m)^\d+:(?:name=systemd)?:/user\.slice/user-\d+\.slice/session-([a-z0-9]+)\.scope(?:/.*)?$`)
})

// ListSessions returns the SSH sessions of a user, sorted by ID. It leaves out those that have
// only Ganeti's processes.
func (h *Host) ListSessions(uid int) (list []Session, err error) {
	began, err := h.readSessionFiles(uid)
	if err != nil {
		return nil, err
	}
	found, err := h.groupByScope()
	if err != nil {
		return nil, err
	}
	h.assignPanes(found, began, uid)
	for _, id := range slices.Sorted(maps.Keys(began)) {
		panes := h.listPaneProcesses(found, id)
		if others, hasGaneti := h.omitGaneti(append(found.sessions[id], panes...)); len(others) > 0 {
			list = append(list, Session{id, began[id], others, hasGaneti, len(panes) > 0})
		}
	}
	return list, nil
}

// FindSessionID returns the session in whose scope a process runs, or "".
func FindSessionID(proc processes.Dir, pid int) string {
	groups, _ := os.ReadFile(proc.File(pid, "cgroup")) // the process may have ended
	if m := sessionScope().FindSubmatch(groups); m != nil {
		return string(m[1])
	}
	return ""
}

// omitGaneti returns the processes that are not Ganeti's, and whether there were any that are.
func (h *Host) omitGaneti(members []processes.Process) (others []processes.Process, hasGaneti bool) {
	others = h.proc.OmitGaneti(h.at.In("/"), members)
	return others, len(others) < len(members)
}

// readSessionFiles returns when the SSH sessions of a user began, by ID.
func (h *Host) readSessionFiles(uid int) (map[string]time.Duration, error) {
	began := map[string]time.Duration{}
	files, _ := os.ReadDir(h.at.In(sessionsDir)) // without logind there are none
	for _, f := range files {
		if !f.Type().IsRegular() || strings.HasPrefix(f.Name(), ".") { // logind keeps FIFOs and unfinished files there, too
			continue
		}
		text, _ := os.ReadFile(h.at.In(sessionsDir + f.Name())) // the session may have ended
		values := parseValues(string(text))
		if len(text) > 0 && values["UID"] == "" {
			return nil, fmt.Errorf("%s%s has an unknown format", sessionsDir, f.Name())
		}
		micros, err := strconv.ParseInt(values["MONOTONIC"], 10, 64)
		if err == nil && values["UID"] == strconv.Itoa(uid) && strings.Contains(values["SERVICE"], "sshd") {
			began[f.Name()] = time.Duration(micros) * time.Microsecond
		}
	}
	return began, nil
}

func parseValues(text string) map[string]string {
	values := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		values[name] = value
	}
	return values
}

// scopes are the running processes in the scopes of sessions and of tmux.
type scopes struct {
	sessions map[string][]processes.Process // by ID
	panes    map[pane][]processes.Process
}

func (h *Host) groupByScope() (scopes, error) {
	all, err := h.proc.IDs()
	found := scopes{map[string][]processes.Process{}, map[pane][]processes.Process{}}
	for _, id := range all {
		groups, _ := os.ReadFile(h.proc.File(id.PID, "cgroup")) // the process may have ended
		inSession, inPane := sessionScope().FindStringSubmatch(string(groups)), paneScope().FindStringSubmatch(string(groups))
		if inSession == nil && inPane == nil {
			continue
		}
		switch p := h.proc.Describe(id); {
		case !p.IsRunning():
		case inSession != nil:
			found.sessions[inSession[1]] = append(found.sessions[inSession[1]], p)
		default:
			at := pane{uid: inPane[1], id: inPane[2]}
			found.panes[at] = append(found.panes[at], p)
		}
	}
	return found, err
}

// sessionStarted is the MESSAGE_ID with which logind logs a new session.
const sessionStarted = "8d45620c1a4348dbb17410da57c60c66"

// maxSetup is the longest time between sshd's record of a login and the start of its session.
const maxSetup = 2 * time.Minute

// FindSessionLogin returns the login that opened a session; ok is false if the journal lacks it.
// logind forgets the leader of a session that has ended, but its entry in the journal names it.
func (h *Host) FindSessionLogin(ctx context.Context, s Session) (l Login, ok bool, err error) {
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
