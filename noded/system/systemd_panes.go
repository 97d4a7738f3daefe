package system

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"
)

// Since version 3.4, tmux moves each pane out of the login session's systemd scope, into a separate
// scope under the user's systemd instance. This file attributes such a pane to a login session. It
// looks up the parents of the pane's processes, and picks the session that contains such a parent.

// pane identifies the systemd scope of a tmux pane by the user ID and the UUID in the scope's name.
type pane struct{ uid, id string }

// paneScope matches the cgroup path of a tmux pane, and captures the user ID and the pane's UUID.
var paneScope = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^/user\.slice/user-(\d+)\.slice/(?:.*/)?tmux-spawn-([0-9a-f-]{36})\.scope(?:/.*)?$`)
})

// paneOwner identifies the logind session to which a tmux pane belongs, by its ID and start time.
type paneOwner struct {
	session string
	began   time.Duration
}

// paneOwners caches which logind session each tmux pane belongs to. Only the tmux server links a pane
// to its session, and the pane's processes can outlive that server.
type paneOwners struct {
	mu sync.Mutex
	of map[pane]paneOwner
}

// assignPanes determines which SSH session owns each tmux pane of the user uid, and stores the result
// in h.panes.
//
// The argument "began" maps the IDs of SSH sessions to their start times. A session can still own a
// pane after the session's systemd scope is gone. assignPanes adds such sessions to that map.
func (h *Systemd) assignPanes(found scopes, began map[string]time.Duration, uid int) {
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

	// logind may have reused the ID of a pane's session for a new session. So forget a pane's owner if
	// a running session has the same ID but a different start time.
	maps.DeleteFunc(owners, func(_ pane, o paneOwner) bool {
		since, ok := began[o.session]
		return ok && (since-o.began).Abs() > ScopeDelay
	})

	for _, o := range owners {
		began[o.session] = o.began
	}
	h.panes.of = owners
}

// findParentSession returns the ID of the logind session that contains the tmux server of the given
// pane, or "" if there is none. If that server itself runs in another pane, the search continues from
// there.
func (s scopes) findParentSession(at pane, visited map[pane]bool) string {
	visited[at] = true
	isParent := func(parent Process) bool {
		return slices.ContainsFunc(s.panes[at], func(p Process) bool { return p.Parent == parent.PID })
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

// listPaneProcesses returns the processes in the tmux panes that assignPanes has attributed to session,
// sorted by PID.
func (h *Systemd) listPaneProcesses(found scopes, session string) (list []Process) {
	h.panes.mu.Lock()
	defer h.panes.mu.Unlock()
	for at, o := range h.panes.of {
		if o.session == session {
			list = append(list, found.panes[at]...)
		}
	}
	slices.SortFunc(list, func(a, b Process) int { return a.PID - b.PID })
	return list
}
