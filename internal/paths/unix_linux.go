package paths

import (
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

func openDir(path string) (dirRef, error) {
	fd, err := unix.Open(path, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return dirRef{}, &os.PathError{Op: "open", Path: path, Err: err}
	}
	return dirRef{fd}, nil
}

// PeerUID returns the uid of the process at the other end of a Unix connection. The kernel recorded
// this uid when that process connected or listened.
func PeerUID(conn net.Conn) (uint32, error) {
	sc, ok := conn.(syscall.Conn)
	if !ok {
		return 0, fmt.Errorf("read peer credentials: %T has no socket", conn)
	}
	raw, err := sc.SyscallConn()
	if err != nil {
		return 0, fmt.Errorf("read peer credentials: %w", err)
	}

	var cred *unix.Ucred
	var family int
	var familyErr, credErr error
	err = raw.Control(func(fd uintptr) {
		family, familyErr = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_DOMAIN)
		cred, credErr = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
	})
	if err := errors.Join(err, familyErr, credErr); err != nil {
		return 0, fmt.Errorf("read peer credentials: %w", err)
	}

	// Check the address family, because SO_PEERCRED also succeeds for sockets other than Unix sockets,
	// with a uid that identifies no peer. Such sockets report a pid of 0, but that is no reliable sign:
	// the pid is also 0 for a peer outside this pid namespace, such as a host process when the daemon
	// runs in a container.
	if family != unix.AF_UNIX {
		return 0, errors.New("read peer credentials: not a Unix socket")
	}
	return cred.Uid, nil
}
