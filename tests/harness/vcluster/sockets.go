package vcluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"rolekey/internal/paths"
	"rolekey/tests/harness/memnet"
)

// sockets are a node's unix sockets, simulated in memory, because a goroutine that waits for
// a real socket would stop the virtual time. A regular file is at each path. By this file
// noded distinguishes runs of masterd.
type sockets struct {
	host *memnet.Host
	// masterdDelay is how long masterd takes to send an answer on its socket.
	masterdDelay atomic.Int64

	mu sync.Mutex
	at map[string]netip.AddrPort // by the socket's file name, because a crash changes the folder
}

func newSockets(h *memnet.Host) *sockets {
	return &sockets{host: h, at: map[string]netip.AddrPort{}}
}

func (s *sockets) listen(path string, mode os.FileMode) (net.Listener, error) {
	l, err := s.host.Listen("tcp", netip.AddrPort{})
	if err != nil {
		return nil, err
	}
	if err := place(path, mode); err != nil {
		return nil, errors.Join(err, l.Close())
	}
	at, ok := l.Addr().(*net.TCPAddr)
	if !ok {
		return nil, fmt.Errorf("listen on %s: address is %T", path, l.Addr())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.at[filepath.Base(path)] = at.AddrPort()
	listener := &socketListener{Listener: l, path: path}
	if filepath.Base(path) == filepath.Base(paths.Layout{}.MasterdSock()) {
		listener.delay = &s.masterdDelay
	}
	return listener, nil
}

// place creates a new file at the path.
func place(path string, mode os.FileMode) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.WriteFile(path, nil, mode)
}

func (s *sockets) dial(ctx context.Context, path string) (net.Conn, error) {
	s.mu.Lock()
	at, ok := s.at[filepath.Base(path)]
	s.mu.Unlock()
	if !ok {
		return nil, &os.PathError{Op: "connect", Path: path, Err: syscall.ENOENT}
	}
	c, err := s.host.Dial(ctx, at)
	if errors.Is(err, syscall.ENETDOWN) {
		err = &os.PathError{Op: "connect", Path: path, Err: syscall.ECONNREFUSED}
	}
	if err != nil {
		return nil, err
	}
	return &socketConn{Conn: c}, nil
}

// socketListener accepts connections with the user id of the peer.
type socketListener struct {
	net.Listener
	path  string
	delay *atomic.Int64 // of each write; nil: none
}

// Accept implements net.Listener.
func (l *socketListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &socketConn{Conn: c, delay: l.delay}, nil
}

// Addr implements net.Listener.
func (l *socketListener) Addr() net.Addr { return &net.UnixAddr{Name: l.path, Net: "unix"} }

// socketConn is a connection whose peer is the current user.
type socketConn struct {
	net.Conn
	delay *atomic.Int64
}

// Write implements net.Conn.
func (c *socketConn) Write(b []byte) (int, error) {
	if c.delay != nil && c.delay.Load() > 0 {
		// why-sleep: the delay is the simulated fault, in virtual time.
		time.Sleep(time.Duration(c.delay.Load()))
	}
	return c.Conn.Write(b)
}

// PeerUID returns the user id that the kernel would report.
func (*socketConn) PeerUID() (uint32, error) { return uint32(os.Geteuid()), nil }
