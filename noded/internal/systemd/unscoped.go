package systemd

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"rolekey/noded/internal/proctable"
	"rolekey/noded/processes"
)

// Without pam_systemd the processes of a login stay in sshd's unit, and any process can leave its scope.
// Then only SSH_CONNECTION tells where it comes from. A process can have any value there, so such
// processes are listed, and never signaled.

// These match a control group.
var (
	sshdUnit = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^/system\.slice/(?:[^/]+\.slice/)*(?:sshd?|ssh(?:d(?:-unix-local|-vsock|-extra)?)?@[^/]*)\.service(?:/|$)`)
	})
	ownUnit = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^/system\.slice/rolekey-(?:noded|masterd)\.service$`)
	})
)

// ErrHidden says that some processes could not be examined. The list that comes with it has all others.
var ErrHidden = errors.New("cannot examine all processes")

// listUnscoped groups the processes that SSH logins have left outside the listed sessions by their connection.
func (h *Host) listUnscoped(found scopes, listed map[int]bool, uid int) (list []Session, hidden error) {
	for _, p := range h.listSuspects(found, listed, uid) {
		user, exists := h.proc.User(p.PID)
		isOurs := user == 0 || user == uid
		inUnit := found.facts[p.PID].inUnit
		if !exists || (!inUnit && (!isOurs || h.isInContainer(p))) {
			continue
		}
		lineage := found.listLineage(p)
		connection, err := h.findConnection(found, lineage)
		hidden = cmp.Or(hidden, err)
		if connection != "" || inUnit {
			list = addUnscoped(list, describeUnscoped(connection, lineage), isOurs)
		}
	}
	return list, hidden
}

// listSuspects returns the running processes that are in sshd's unit, or may have an SSH_CONNECTION, except Ganeti's.
func (h *Host) listSuspects(found scopes, listed map[int]bool, uid int) (suspects []processes.Process) {
	var relatives []processes.Process // the suspects and their ancestors
	isRelative, isSuspect := map[int]bool{}, map[int]bool{}
	for _, e := range found.Entries {
		f := found.facts[e.PID]
		if e.PID == 1 || (!f.inUnit && found.isCleared(e)) || listed[e.PID] || ownUnit().MatchString(f.group) || isInOtherSlice(f.group, uid) {
			continue
		}

		lineage := found.listLineage(e.Process)
		if slices.ContainsFunc(lineage, isServer) {
			continue
		}
		if connection, err := h.findConnection(found, lineage); connection == "" && err == nil && !f.inUnit {
			continue
		}

		isSuspect[e.PID] = true
		for _, p := range lineage {
			if !isRelative[p.PID] {
				isRelative[p.PID] = true
				relatives = append(relatives, h.describeEntry(found.ByPID[p.PID]))
			}
		}
	}

	slices.SortFunc(relatives, func(a, b processes.Process) int { return a.PID - b.PID })
	suspects, _ = h.omitGaneti(relatives)
	return slices.DeleteFunc(suspects, func(p processes.Process) bool { return !isSuspect[p.PID] || !p.IsRunning() })
}

// isCleared reports whether a process and its ancestors are known to have no SSH_CONNECTION.
func (s scopes) isCleared(e *proctable.Entry) bool {
	for depth := 0; e != nil && e.PID > 1 && depth < len(s.Entries); e, depth = s.ByPID[e.Parent], depth+1 {
		if !s.facts[e.PID].lacksConnection.Load() {
			return false
		}
	}
	return true
}

// isInOtherSlice reports whether a control group is that of another user's login.
func isInOtherSlice(group string, uid int) bool {
	return strings.HasPrefix(group, "/user.slice/user-") && !strings.HasPrefix(group, fmt.Sprintf("/user.slice/user-%d.slice/", uid))
}

// isInContainer reports whether a process has another PID namespace, and other files.
func (h *Host) isInContainer(p processes.Process) bool {
	own, _ := os.Readlink(h.proc.File(os.Getpid(), "ns/pid"))
	theirs, err := os.Readlink(h.proc.File(p.PID, "ns/pid"))
	return err == nil && theirs != own && h.proc.HasOtherRoot(p.PID)
}

// isServer reports whether a process is noded or one of sshd's. What still descends from them is not left behind.
func isServer(p processes.Process) bool { return p.BelongsToSSHD() || p.PID == os.Getpid() }

// listLineage returns a process and its ancestors, except init.
func (s scopes) listLineage(p processes.Process) (lineage []processes.Process) {
	lineage = append(lineage, p)
	for e := s.ByPID[p.Parent]; e != nil && e.PID > 1 && len(lineage) < len(s.Entries); e = s.ByPID[e.Parent] {
		lineage = append(lineage, e.Process)
	}
	return lineage
}

// findConnection returns the first SSH_CONNECTION that the processes have, or "". su and sudo clear it for their children.
func (h *Host) findConnection(found scopes, lineage []processes.Process) (string, error) {
	for _, p := range lineage {
		facts := found.facts[p.PID]
		if facts.lacksConnection.Load() {
			continue
		}
		text, err := proctable.ReadFile(h.proc, p.PID, "environ")
		if errors.Is(err, fs.ErrPermission) && h.proc.Title(p.PID) != "" { // otherwise it has ended, or is the kernel's
			return "", fmt.Errorf("%w: %w", ErrHidden, err)
		}
		for variable := range bytes.SplitSeq(text, []byte{0}) {
			if value, ok := bytes.CutPrefix(variable, []byte("SSH_CONNECTION=")); ok && len(value) > 0 {
				return string(value), nil
			}
		}
		facts.lacksConnection.Store(err == nil || p.Title == "")
	}
	return "", nil
}

// describeUnscoped returns a session with the first process of a lineage. If the connection has no
// address, the oldest ancestor tells sessions apart.
func describeUnscoped(connection string, lineage []processes.Process) Session {
	s := Session{Unscoped: true, Began: lineage[0].Began - MeasureSuspension(), Processes: []processes.Process{lineage[0]}}
	if f := strings.Fields(connection); len(f) == 4 {
		s.From, _ = parseEndpoint(f[0], f[1]) // otherwise the session is not identified
	}
	if !s.From.IsValid() {
		connection = lineage[len(lineage)-1].Name()
	}
	s.ID = fmt.Sprintf("ssh%.5x", sha256.Sum256([]byte(connection)))
	return s
}

// addUnscoped merges a session into the list.
func addUnscoped(list []Session, s Session, isOurs bool) []Session {
	i := slices.IndexFunc(list, func(o Session) bool { return o.ID == s.ID })
	s.OfOtherUsers = !isOurs
	if i < 0 {
		return append(list, s)
	}
	o := &list[i]
	o.Processes = append(o.Processes, s.Processes...)
	o.Began = min(o.Began, s.Began)
	o.OfOtherUsers = o.OfOtherUsers && s.OfOtherUsers
	return list
}

// maxLookBack limits the search for the login of a process. The journal has no index of addresses.
const maxLookBack = 24 * time.Hour

// findLoginFrom returns the login from an address that preceded a process. Clients use their ports again, so
// it looks at the last minutes first, and returns none if the logins differ.
func (h *Host) findLoginFrom(ctx context.Context, from netip.AddrPort, began time.Duration) (l Login, ok bool, err error) {
	if !from.IsValid() {
		return Login{}, false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, queryLimit)
	defer cancel()
	start := time.Now().Add(began - ReadMonotonic())
	for _, before := range []time.Duration{maxSetup, maxLookBack} {
		var list []Login
		err = h.readLogins(ctx, func(l Login) {
			if l.From == from {
				list = append(list, l)
			}
		}, fmt.Sprint("--since=@", max(start.Add(-before).Unix(), 1)), fmt.Sprint("--until=@", start.Add(lateEntry).Unix()))
		if err != nil {
			break
		}
		if len(list) > 0 {
			return list[0], !slices.ContainsFunc(list, func(o Login) bool { return o.Key != list[0].Key || o.Account != list[0].Account }), nil
		}
	}
	return Login{}, false, err
}
