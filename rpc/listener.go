package rpc

import (
	"net"
	"sync/atomic"
	"syscall"
)

// portListener is a TCP listener that frees its port as soon as it is closed. Closing the descriptor is
// not enough for that, because a child process holds a copy of it between fork and exec.
type portListener struct {
	*net.TCPListener
	closed atomic.Bool
}

// Accept implements net.Listener. Once Close has been called, it reports any error as net.ErrClosed.
func (l *portListener) Accept() (net.Conn, error) {
	c, err := l.TCPListener.Accept()
	if err != nil && l.closed.Load() {
		return nil, net.ErrClosed
	}
	return c, err
}

// Close makes the socket stop listening in all processes, and closes it.
func (l *portListener) Close() error {
	l.closed.Store(true)
	if raw, err := l.SyscallConn(); err == nil {
		// Ignore errors: without the shutdown, the port still becomes free when the last copy of the
		// descriptor is closed.
		_ = raw.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RD) })
	}
	return l.TCPListener.Close()
}
