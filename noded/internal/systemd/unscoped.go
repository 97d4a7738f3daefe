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
	candidates, _ := h.omitGaneti(found.all)
	for _, p := range candidates {
		group := found.groups[p.PID]
		if listed[p.PID] || ownUnit().MatchString(group) || isInOtherSlice(group, uid) {
			continue
		}
		user, exists := h.proc.User(p.PID)
		isOurs, inUnit := user == 0 || user == uid, sshdUnit().MatchString(group)
		lineage := found.listLineage(p)
		if !exists || !inUnit && (!isOurs || h.isInContainer(p)) || slices.ContainsFunc(lineage, isServer) {
			continue
		}
		connection, err := h.findConnection(lineage)
		if hidden = cmp.Or(hidden, err); connection != "" || inUnit {
			list = addUnscoped(list, describeUnscoped(connection, lineage), isOurs)
		}
	}
	return list, hidden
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
	for ok := true; ok && p.PID > 1 && len(lineage) < len(s.all); p, ok = s.byPID[p.Parent] {
		lineage = append(lineage, p)
	}
	return lineage
}

// findConnection returns the first SSH_CONNECTION that the processes have, or "". su and sudo clear it for their children.
func (h *Host) findConnection(lineage []processes.Process) (string, error) {
	for _, p := range lineage {
		text, err := os.ReadFile(h.proc.File(p.PID, "environ"))
		if errors.Is(err, fs.ErrPermission) && h.proc.Title(p.PID) != "" { // otherwise it has ended, or is the kernel's
			return "", fmt.Errorf("%w: %w", ErrHidden, err)
		}
		for variable := range bytes.SplitSeq(text, []byte{0}) {
			if value, ok := bytes.CutPrefix(variable, []byte("SSH_CONNECTION=")); ok && len(value) > 0 {
				return string(value), nil
			}
		}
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
	if s.OfOtherUsers = !isOurs; i < 0 {
		return append(list, s)
	}
	o := &list[i]
	o.Processes, o.Began, o.OfOtherUsers = append(o.Processes, s.Processes...), min(o.Began, s.Began), o.OfOtherUsers && s.OfOtherUsers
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
