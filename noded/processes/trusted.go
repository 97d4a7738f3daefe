package processes

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// IsTrusted reports whether root has started a process, or the user of this program. Any other user
// can give a process sshd's title, or run an sshd that claims to serve root.
func (d Dir) IsTrusted(pid int) bool {
	uid, ok := d.User(pid)
	return ok && (uid == 0 || uid == os.Geteuid())
}

// IsOwnSSHD reports whether a process is a trusted one of sshd that works with this machine's files. A
// process can choose its title, so the file that it executes must have sshd in its name, too. A trusted
// process that hides that file counts.
func (d Dir) IsOwnSSHD(p Process) bool {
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
func (d Dir) ListOwnSSHDs() ([]Process, error) {
	all, err := d.List("")
	all = slices.DeleteFunc(all, func(p Process) bool { return !p.acceptsConnections() || !d.IsOwnSSHD(p) })
	return slices.DeleteFunc(slices.Clone(all), func(p Process) bool { // a copy for one connection
		return slices.ContainsFunc(all, func(parent Process) bool { return parent.PID == p.Parent })
	}), err
}

// IsInOtherNetwork reports whether a process has another network namespace than this program.
func (d Dir) IsInOtherNetwork(pid int) bool { return d.findOtherNetwork(pid) != "" }

// ServesWithoutTCP reports whether a process is the first of a connection that did not come by TCP, as
// when systemd starts sshd for a unix socket or for vsock. sshd itself listens only for TCP.
func (d Dir) ServesWithoutTCP(p Process) bool {
	if d.Describe(ID{PID: p.Parent}).BelongsToSSHD() || strings.HasSuffix(p.Title, "@internal-sftp") {
		return false
	}
	entries, _ := os.ReadDir(d.File(p.PID, "fd"))
	for _, e := range entries { // the lists of connections lack one that is being closed
		var protocol [32]byte
		if n, err := unix.Getxattr(d.File(p.PID, "fd/"+e.Name()), "system.sockprotoname", protocol[:]); err == nil &&
			strings.Contains(string(protocol[:n]), "TCP") { // or MPTCP, TCPv6
			return false
		}
	}
	// Meanwhile it or its parent may have ended, or a script may have executed sshd -T.
	now := d.Describe(p.ID)
	return now.ServesConnection() && now.Parent == p.Parent && (IsSSHD(now.Title) || now.ServesChannels())
}
