package systemd

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"rolekey/noded/processes"
)

// From release 3.4 on, tmux moves each pane out of the session, into a scope of the user's systemd.
// Such a scope belongs to the session in which the parent of one of its processes runs.

// pane identifies the scope of a pane.
type pane struct{ uid, id string }

// paneScope matches a control group.
var paneScope = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^/user\.slice/user-(\d+)\.slice/(?:.*/)?tmux-spawn-([0-9a-f-]{36})\.scope(?:/.*)?$`)
})

// paneOwner is the session that a pane belongs to.
type paneOwner struct {
	session string
	began   time.Duration
}

// paneOwners remembers the sessions of panes, because a pane's processes can outlive tmux.
type paneOwners struct {
	mu sync.Mutex
	of map[pane]paneOwner
}

// assignPanes finds the sessions of a user's panes, and adds those whose scope has ended to began.
func (h *Host) assignPanes(found scopes, began map[string]time.Duration, uid int) {
	h.panes.mu.Lock()
	defer h.panes.mu.Unlock()

	owners := map[pane]paneOwner{}
	for at := range found.panes {
		if at.uid != strconv.Itoa(uid) {
			continue
		}
		session := found.findParentSession(at, map[pane]bool{})
		if known, ok := h.panes.of[at]; ok {
			owners[at] = known
		} else if since, isSSH := began[session]; isSSH {
			owners[at] = paneOwner{session, since}
		}
	}

	// logind may have given the ID to another session.
	maps.DeleteFunc(owners, func(_ pane, o paneOwner) bool {
		since, ok := began[o.session]
		return ok && (since-o.began).Abs() > ScopeDelay
	})

	for _, o := range owners {
		began[o.session] = o.began
	}
	h.panes.of = owners
}

// findParentSession returns the session of a pane's tmux, or "". That tmux may run in another pane.
func (s scopes) findParentSession(at pane, visited map[pane]bool) string {
	visited[at] = true
	isParent := func(parent processes.Process) bool {
		return slices.ContainsFunc(s.panes[at], func(p processes.Process) bool { return p.Parent == parent.PID })
	}
	for id, members := range s.sessions {
		if slices.ContainsFunc(members, isParent) {
			return id
		}
	}
	for outer, members := range s.panes {
		if !visited[outer] && slices.ContainsFunc(members, isParent) {
			return s.findParentSession(outer, visited)
		}
	}
	return ""
}

// listPaneProcesses returns the processes in the panes that assignPanes has given to a session.
func (h *Host) listPaneProcesses(found scopes, session string) (list []processes.Process) {
	h.panes.mu.Lock()
	defer h.panes.mu.Unlock()
	for at, o := range h.panes.of {
		if o.session == session {
			list = append(list, found.panes[at]...)
		}
	}
	slices.SortFunc(list, func(a, b processes.Process) int { return a.PID - b.PID })
	return list
}
