package rpc

import (
	"net"
	"sync/atomic"
	"syscall"
)

// portListener frees its port when it is closed. Closing the descriptor is not enough: a child
// that is being started has a copy of it until it has executed its program.
type portListener struct {
	*net.TCPListener
	closed atomic.Bool
}

// Accept returns net.ErrClosed once Close has begun.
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
		// If this fails, the port is free when the last copy is closed.
		_ = raw.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RD) })
	}
	return l.TCPListener.Close()
}
