package check

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"rolekey/internal/paths"
	"rolekey/noded/system"
)

// socket is a listening TCP or UDP socket.
type socket = system.Listener

// socketTable holds this machine's listening sockets, and can tell which of them belong to noded or
// masterd.
type socketTable struct {
	sockets []socket
	masterd *unix.Ucred // PID and UID of masterd; nil if it is not running
}

func readSocketTable(ctx context.Context, at paths.Layout) (*socketTable, error) {
	sockets, err := system.Proc.Listeners()
	masterd, peerErr := identifyServer(ctx, at.MasterdSock())
	return &socketTable{sockets, masterd}, errors.Join(err, peerErr)
}

// identifyServer returns the process that serves a unix socket, or nil if none does.
func identifyServer(ctx context.Context, path string) (*unix.Ucred, error) {
	conn, err := paths.DialUnix(ctx, path)
	if err != nil {
		return nil, nil
	}
	defer func() { _ = conn.Close() }()
	cred, err := readPeer(conn)
	if err != nil {
		return nil, fmt.Errorf("identify the server at %s: %w", path, err)
	}
	return cred, nil
}

func readPeer(conn net.Conn) (cred *unix.Ucred, err error) {
	c, ok := conn.(syscall.Conn)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	raw, err := c.SyscallConn()
	if err != nil {
		return nil, err
	}
	failed := raw.Control(func(fd uintptr) { cred, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	return cred, errors.Join(failed, err)
}

// findOverlapping returns the sockets that may keep a daemon from opening the endpoint.
func (t *socketTable) findOverlapping(e endpoint) (list []socket) {
	for _, s := range t.sockets {
		overlaps := func(a netip.Addr) bool {
			return a.IsUnspecified() || s.Local.Addr().IsUnspecified() || a == s.Local.Addr()
		}
		if s.Network == e.network && s.Local.Port() == e.number && (len(e.addresses) == 0 || slices.ContainsFunc(e.addresses, overlaps)) {
			list = append(list, s)
		}
	}
	return list
}

// belongsTo reports whether the socket s belongs to the named daemon, by looking at the daemon's file
// descriptors. Only root can list those of masterd. If they cannot be listed, belongsTo compares the
// socket's UID with masterd's UID instead.
func (t *socketTable) belongsTo(s socket, daemon string) bool {
	if daemon == "noded" {
		has, _ := hasSocket(os.Getpid(), s)
		return has
	}
	if t.masterd == nil {
		return false
	}
	has, err := hasSocket(int(t.masterd.Pid), s)
	return has || (err != nil && s.UID == t.masterd.Uid)
}

func hasSocket(pid int, s socket) (bool, error) {
	dir := system.Proc.File(pid, "fd")
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		link, linkErr := os.Readlink(dir + "/" + e.Name())
		if link == s.Link() {
			return true, nil
		}
		if os.IsPermission(linkErr) {
			return false, linkErr
		}
	}
	return false, err
}

// holder identifies the process that owns a socket. The zero value means that the process is unknown.
type holder struct {
	pid  int
	name string
}

func (h holder) String() string {
	if h.pid == 0 {
		return "another program"
	}
	return fmt.Sprintf("%s (process %d)", h.name, h.pid)
}

// findHolder returns a process that has one of the sockets.
func findHolder(sockets []socket) holder {
	ids, _ := system.Proc.IDs()
	for _, s := range sockets {
		for _, id := range ids {
			if has, _ := hasSocket(id.PID, s); has {
				name, _ := os.ReadFile(system.Proc.File(id.PID, "comm"))
				return holder{id.PID, strings.TrimSpace(string(name))}
			}
		}
	}
	return holder{}
}
