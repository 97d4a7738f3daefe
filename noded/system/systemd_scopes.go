package system

import (
	"strings"
	"sync/atomic"
	"time"
)

// scopes is a snapshot of all processes, with indexes of those that run in the systemd scope of a
// logind session or of a tmux pane.
type scopes struct {
	*ProcessList
	facts    map[int]*processFacts // keyed by PID
	sessions map[string][]Process  // running processes, keyed by logind session ID
	panes    map[pane][]Process
}

// processFacts holds what has been read from the cgroup and the environment of a process. The facts of
// a long-running process (see ProcessEntry.IsOld) can be reused in later snapshots.
type processFacts struct {
	id    ProcessID
	image uint64

	// read is when the cgroup was read, as time since boot. Root can move a process to another cgroup
	// at any time, so each full scan of the processes reads the cgroup again.
	read    time.Duration
	group   string
	session string // ID of the logind session whose scope contains the process, or ""
	pane    pane
	inUnit  bool // true if the process runs in sshd's service unit

	// lacksConnection is true if the process is known to have no SSH_CONNECTION in its environment.
	// That cannot change until the process executes another program.
	lacksConnection atomic.Bool
}

func (h *Systemd) groupByScope(look Look) (scopes, error) {
	table := h.table
	if table == nil {
		table = FindProcessTable(h.proc)
	}
	list, err := table.ListAll(look)
	found := scopes{list, make(map[int]*processFacts, len(list.Entries)), map[string][]Process{}, map[pane][]Process{}}

	var known map[int]*processFacts
	if last := h.facts.Load(); last != nil {
		known = *last
	}

	now := SinceBoot()
	for _, e := range list.Entries {
		f := h.updateFacts(e, known[e.PID], look, now)
		found.facts[e.PID] = f
		if f.session == "" && f.pane == (pane{}) {
			continue
		}

		switch p := h.describeEntry(e); {
		case !p.IsRunning():
		case f.session != "":
			found.sessions[f.session] = append(found.sessions[f.session], p)
		default:
			found.panes[f.pane] = append(found.panes[f.pane], p)
		}
	}

	h.facts.Store(&found.facts)
	return found, err
}

// describeEntry returns the full description of the process e. The process table has only some fields
// of a bystander (an old process unrelated to sshd), so a bystander's description is read from /proc.
func (h *Systemd) describeEntry(e *ProcessEntry) Process {
	if e.IsBystander {
		return h.proc.Describe(e.ProcessID)
	}
	return e.Process
}

// updateFacts returns the facts about the process e. It reuses the cached facts if they are as recent
// as the argument look requires, and otherwise reads the cgroup again. The argument "last" holds the
// cached facts. It may be nil, or may describe an earlier process with the same PID.
func (h *Systemd) updateFacts(e *ProcessEntry, last *processFacts, look Look, now time.Duration) *processFacts {
	isSame := last != nil && last.id == e.ProcessID && last.image == e.Image
	if isSame && look.IsCurrent(last.read, e.IsBystander && last.session == "") {
		return last
	}

	f := &processFacts{image: e.Image, read: now, group: readGroup(h.proc, e.PID)}
	if e.IsOld {
		f.id = e.ProcessID
	}
	f.lacksConnection.Store(isSame && last.lacksConnection.Load())

	if !strings.HasPrefix(f.group, "/user.slice/") {
		f.inUnit = strings.Contains(f.group, "ssh") && sshdUnit().MatchString(f.group)
	} else if m := sessionScope().FindStringSubmatch(f.group); m != nil {
		f.session = m[1]
	} else if m := paneScope().FindStringSubmatch(f.group); m != nil {
		f.pane = pane{uid: m[1], id: m[2]}
	}
	return f
}

// readGroup returns the path of a process's cgroup in systemd's hierarchy (cgroup v1 or v2), or "" if
// there is none.
func readGroup(proc ProcDir, pid int) string {
	text, _ := ReadProcFile(proc, pid, "cgroup") // ignore errors: the process may have exited
	for line := range strings.SplitSeq(string(text), "\n") {
		_, line, _ = strings.Cut(line, ":")
		if hierarchy, group, _ := strings.Cut(line, ":"); (hierarchy == "" || hierarchy == "name=systemd") && len(group) > 1 {
			return strings.Clone(group)
		}
	}
	return ""
}
