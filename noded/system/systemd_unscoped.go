package system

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
)

// This file finds "unscoped" processes, which an SSH login started but which are not in the systemd
// scope of its session. Without pam_systemd they stay in sshd's unit, and any process can leave its
// scope. Then only the environment variable SSH_CONNECTION links a process to a login. The variable can
// be forged, so such processes are listed but never signaled.

// sshdUnit matches the cgroup path of an sshd service, and ownUnit that of Rolekey's daemons.
var (
	sshdUnit = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^/system\.slice/(?:[^/]+\.slice/)*(?:sshd?|ssh(?:d(?:-unix-local|-vsock|-extra)?)?@[^/]*)\.service(?:/|$)`)
	})
	ownUnit = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^/system\.slice/rolekey-(?:noded|masterd)\.service$`)
	})
)

// ErrHidden indicates that some processes could not be examined for lack of permission. The list that
// is returned with this error covers all other processes.
var ErrHidden = errors.New("cannot examine all processes")

// listUnscoped finds the processes that SSH logins have left running outside their session's systemd
// scope, and returns one Session for each SSH connection. It skips the PIDs in the argument "listed".
// The error wraps [ErrHidden] if a process could not be examined.
func (h *Systemd) listUnscoped(found scopes, listed map[int]bool, uid int) (list []Session, hidden error) {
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

// listSuspects returns the running processes that an SSH login may have left behind. A process
// qualifies if it is in sshd's unit, or if it or an ancestor may have SSH_CONNECTION in its
// environment. Some processes are always skipped, including Ganeti's and those whose PIDs are in the
// argument "listed".
func (h *Systemd) listSuspects(found scopes, listed map[int]bool, uid int) (suspects []Process) {
	var relatives []Process // the suspect processes and their ancestors
	isRelative, isSuspect := map[int]bool{}, map[int]bool{}
	for _, e := range found.Entries {
		f := found.facts[e.PID]
		if e.PID == 1 || (!f.inUnit && found.lineageLacksConnection(e)) || listed[e.PID] || ownUnit().MatchString(f.group) || isInOtherSlice(f.group, uid) {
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

	slices.SortFunc(relatives, func(a, b Process) int { return a.PID - b.PID })
	suspects, _ = h.omitGaneti(relatives)
	return slices.DeleteFunc(suspects, func(p Process) bool { return !isSuspect[p.PID] || !p.IsRunning() })
}

// lineageLacksConnection reports whether e and its ancestors are already known to have no SSH_CONNECTION in their
// environment.
func (s scopes) lineageLacksConnection(e *ProcessEntry) bool {
	for depth := 0; e != nil && e.PID > 1 && depth < len(s.Entries); e, depth = s.ByPID[e.Parent], depth+1 {
		if !s.facts[e.PID].lacksConnection.Load() {
			return false
		}
	}
	return true
}

// isInOtherSlice reports whether the cgroup path group is in the slice of a user other than uid.
func isInOtherSlice(group string, uid int) bool {
	return strings.HasPrefix(group, "/user.slice/user-") && !strings.HasPrefix(group, fmt.Sprintf("/user.slice/user-%d.slice/", uid))
}

// isInContainer reports whether p has both a different PID namespace and a different root directory
// than this process.
func (h *Systemd) isInContainer(p Process) bool {
	own, _ := os.Readlink(h.proc.File(os.Getpid(), "ns/pid"))
	theirs, err := os.Readlink(h.proc.File(p.PID, "ns/pid"))
	return err == nil && theirs != own && h.proc.HasOtherRoot(p.PID)
}

// isServer reports whether p is noded itself or an sshd process. The descendants of such a process are
// not treated as left behind by a closed login.
func isServer(p Process) bool { return p.BelongsToSSHD() || p.PID == os.Getpid() }

// listLineage returns a process and its ancestors, except init.
func (s scopes) listLineage(p Process) (lineage []Process) {
	lineage = append(lineage, p)
	for e := s.ByPID[p.Parent]; e != nil && e.PID > 1 && len(lineage) < len(s.Entries); e = s.ByPID[e.Parent] {
		lineage = append(lineage, e.Process)
	}
	return lineage
}

// findConnection returns the first value of SSH_CONNECTION in the environments of lineage (a process
// followed by its ancestors), or "" if there is none. Ancestors are searched because su and sudo clear
// the variable for their children.
func (h *Systemd) findConnection(found scopes, lineage []Process) (string, error) {
	for _, p := range lineage {
		facts := found.facts[p.PID]
		if facts.lacksConnection.Load() {
			continue
		}

		text, err := ReadProcFile(h.proc, p.PID, "environ")
		// Ignore a permission error if the process has an empty command line (title). Such a process
		// has exited or is a kernel thread.
		if errors.Is(err, fs.ErrPermission) && h.proc.Title(p.PID) != "" {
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

// describeUnscoped returns an unscoped Session that contains only the process lineage[0]. The session's
// ID is derived from the given value of SSH_CONNECTION. If that value has no client address, the ID is
// derived from the process's oldest ancestor instead.
func describeUnscoped(connection string, lineage []Process) Session {
	s := Session{Unscoped: true, Began: lineage[0].Began - MeasureSuspension(), Processes: []Process{lineage[0]}}
	if f := strings.Fields(connection); len(f) == 4 {
		s.From, _ = parseLoggedEndpoint(f[0], f[1]) // on failure, the session stays unidentified
	}
	if !s.From.IsValid() {
		connection = lineage[len(lineage)-1].Name()
	}
	s.ID = fmt.Sprintf("ssh%.5x", sha256.Sum256([]byte(connection)))
	return s
}

// addUnscoped appends s to list, or merges it into the session with the same ID. isOurs is true if the
// process in s belongs to root or to the requested user.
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

// maxLookBack limits how far before the start of a process the journal is searched for its login. The
// search is a scan, because the journal has no index of client addresses.
const maxLookBack = 24 * time.Hour

// findLoginFrom searches the journal for a login from the given client address, made before a process
// started. The argument "began" is the start time of that process.
//
// Clients reuse their ports, so several logins may match. The search therefore first covers only the
// last minutes before the process started. ok is false if no login matches, or if the matching logins
// differ in key or account.
func (h *Systemd) findLoginFrom(ctx context.Context, from netip.AddrPort, began time.Duration) (l Login, ok bool, err error) {
	if !from.IsValid() {
		return Login{}, false, nil
	}

	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()

	start := time.Now().Add(began - ReadMonotonic())
	for _, before := range []time.Duration{maxSetup, maxLookBack} {
		var list []Login
		err = h.readLogins(ctx, func(l Login) {
			if l.From == from {
				list = append(list, l)
			}
		}, fmt.Sprint("--since=@", max(start.Add(-before).Unix(), 1)), fmt.Sprint("--until=@", start.Add(maxEntrySkew).Unix()))
		if err != nil {
			break
		}

		if len(list) > 0 {
			return list[0], !slices.ContainsFunc(list, func(o Login) bool { return o.Key != list[0].Key || o.Account != list[0].Account }), nil
		}
	}
	return Login{}, false, err
}
