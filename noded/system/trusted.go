package system

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// IsTrusted reports whether a process belongs to root or to the user that runs this program. The check
// is needed because any other user can give a process sshd's title, or run an sshd that claims to serve
// root.
func (d ProcDir) IsTrusted(pid int) bool {
	uid, ok := d.User(pid)
	return ok && (uid == 0 || uid == os.Geteuid())
}

// IsOwnSSHD reports whether p is an sshd process that has a trusted owner (see IsTrusted) and uses this
// machine's root directory. Since a process can choose its title, the name of its executable must
// contain "sshd", too. That last check is skipped if access to the executable's path is denied.
func (d ProcDir) IsOwnSSHD(p Process) bool {
	if !p.BelongsToSSHD() || !d.IsTrusted(p.PID) || d.HasOtherRoot(p.PID) {
		return false
	}
	exe, err := os.Readlink(d.File(p.PID, "exe"))
	if err != nil {
		return !errors.Is(err, os.ErrNotExist)
	}
	return strings.Contains(filepath.Base(exe), "sshd")
}

// ListOwnSSHDs returns the processes of this machine's sshd that accept connections.
func (d ProcDir) ListOwnSSHDs() ([]Process, error) {
	all, err := d.List("")
	all = slices.DeleteFunc(all, func(p Process) bool { return !p.acceptsConnections() || !d.IsOwnSSHD(p) })
	return slices.DeleteFunc(slices.Clone(all), func(p Process) bool {
		// Drop children that a listener has just forked for a connection.
		return slices.ContainsFunc(all, func(parent Process) bool { return parent.PID == p.Parent })
	}), err
}

// IsInOtherNetwork reports whether a process is in a different network namespace than the caller.
func (d ProcDir) IsInOtherNetwork(pid int) bool { return d.findOtherNetwork(pid) != "" }

// ServesWithoutTCP reports whether p is the topmost sshd process of a connection that did not come over
// TCP. That happens when systemd starts sshd for a unix socket or vsock; sshd itself listens only on
// TCP.
func (d ProcDir) ServesWithoutTCP(p Process) bool {
	if d.Describe(ProcessID{PID: p.Parent}).BelongsToSSHD() || strings.HasSuffix(p.Title, "@internal-sftp") {
		return false
	}

	entries, _ := os.ReadDir(d.File(p.PID, "fd"))
	for _, e := range entries {
		// Check the protocol of each descriptor directly, because the lists of TCP connections omit a
		// connection that is being closed.
		var protocol [32]byte
		if n, err := unix.Getxattr(d.File(p.PID, "fd/"+e.Name()), "system.sockprotoname", protocol[:]); err == nil &&
			strings.Contains(string(protocol[:n]), "TCP") { // also matches MPTCP and TCPv6
			return false
		}
	}

	// Read the process again, because it or its parent may have exited in the meantime. The process may
	// also be a script that has replaced itself with "sshd -T".
	now := d.Describe(p.ProcessID)
	return now.ServesConnection() && now.Parent == p.Parent && (IsSSHD(now.Title) || now.ServesChannels())
}
