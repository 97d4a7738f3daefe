package systemd

import (
	"strings"
	"sync/atomic"
	"time"

	"rolekey/noded/internal/proctable"
	"rolekey/noded/processes"
)

// scopes are the running processes, and those in the scopes of sessions and of tmux.
type scopes struct {
	*proctable.List
	facts    map[int]*processFacts          // by PID
	sessions map[string][]processes.Process // by ID
	panes    map[pane][]processes.Process
}

// processFacts is what is known of a process beside its entry. That of an old process serves later lists, too.
type processFacts struct {
	id    processes.ID
	image uint64

	// Root can move a process to another control group at any time, so each full look reads the group.
	read    time.Duration
	group   string
	session string // in whose scope it runs
	pane    pane
	inUnit  bool // of sshd

	// lacksConnection says that it has no SSH_CONNECTION. That stays so until it executes a program.
	lacksConnection atomic.Bool
}

func (h *Host) groupByScope(look proctable.Look) (scopes, error) {
	table := h.table
	if table == nil {
		table = proctable.FindTable(h.proc)
	}
	list, err := table.ListAll(look)
	found := scopes{list, make(map[int]*processFacts, len(list.Entries)), map[string][]processes.Process{}, map[pane][]processes.Process{}}

	var known map[int]*processFacts
	if last := h.facts.Load(); last != nil {
		known = *last
	}

	now := processes.SinceBoot()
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

// describeEntry reads a bystander in full.
func (h *Host) describeEntry(e *proctable.Entry) processes.Process {
	if e.IsBystander {
		return h.proc.Describe(e.ID)
	}
	return e.Process
}

// updateFacts returns the facts of a process. last may be nil, or of an earlier process with its PID.
func (h *Host) updateFacts(e *proctable.Entry, last *processFacts, look proctable.Look, now time.Duration) *processFacts {
	isSame := last != nil && last.id == e.ID && last.image == e.Image
	if isSame && look.IsCurrent(last.read, e.IsBystander && last.session == "") {
		return last
	}
	f := &processFacts{image: e.Image, read: now, group: readGroup(h.proc, e.PID)}
	if e.IsOld {
		f.id = e.ID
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

// readGroup returns the control group of a process in systemd's hierarchy of either version, or "".
func readGroup(proc processes.Dir, pid int) string {
	text, _ := proctable.ReadFile(proc, pid, "cgroup") // the process may have ended
	for line := range strings.SplitSeq(string(text), "\n") {
		_, line, _ = strings.Cut(line, ":")
		if hierarchy, group, _ := strings.Cut(line, ":"); (hierarchy == "" || hierarchy == "name=systemd") && len(group) > 1 {
			return strings.Clone(group)
		}
	}
	return ""
}
