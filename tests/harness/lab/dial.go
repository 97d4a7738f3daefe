package lab

import (
	"context"
	"fmt"
	"net"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// Dial opens a TCP connection to address as if from a process on the node. If the node has its own
// network namespace, this requires root. address must not contain a host name.
func (n Node) Dial(ctx context.Context, d *net.Dialer, address string) (conn net.Conn, err error) {
	if n.Init == 0 {
		return d.DialContext(ctx, "tcp", address)
	}

	// Switch namespaces on a dedicated, locked thread. The thread is unlocked for reuse only if its
	// original namespace was restored.
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		home, herr := os.Open("/proc/thread-self/ns/net")
		if herr != nil {
			err = fmt.Errorf("open own network: %w", herr)
			return
		}
		defer home.Close()

		if err = enterNetwork(n.Init); err != nil {
			err = fmt.Errorf("enter network of %s: %w", n.Name, err)
			return
		}

		// The socket stays in the node's namespace even after this thread has switched back.
		conn, err = d.DialContext(ctx, "tcp", address)
		if unix.Setns(int(home.Fd()), unix.CLONE_NEWNET) == nil {
			runtime.UnlockOSThread()
		}
	}()

	<-done
	return conn, err
}

func enterNetwork(pid int) error {
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return os.NewSyscallError("pidfd_open", err)
	}
	defer unix.Close(fd)
	return os.NewSyscallError("setns", unix.Setns(fd, unix.CLONE_NEWNET))
}
