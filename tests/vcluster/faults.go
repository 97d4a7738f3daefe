package vcluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"rolekey/internal/paths"
)

// Full makes all writes of the node's raft fail, as on a full disk, and with Options.SmallDisks those
// of both daemons. The returned function ends that.
func (n *Node) Full() (free func()) {
	fault := func() error { return fmt.Errorf("write raft.db: %w", syscall.ENOSPC) }
	n.disk.Store(&fault)
	if n.small == nil || n.small.filled {
		return func() { n.disk.Store(nil) }
	}
	n.c.must(n.small.fill())
	return func() {
		n.disk.Store(nil)
		n.c.must(n.small.free())
	}
}

// ReadOnly makes all writes of the node's raft fail, as on a disk that became read-only after an error,
// and with Options.SmallDisks those of both daemons, except to files that are open. The returned
// function ends that.
func (n *Node) ReadOnly() (mend func()) {
	fault := func() error { return fmt.Errorf("write raft.db: %w", syscall.EROFS) }
	n.disk.Store(&fault)
	if n.small == nil || n.small.writable != 0 {
		return func() { n.disk.Store(nil) }
	}
	if err := n.small.protect(); errors.Is(err, unix.EINVAL) { // an old kernel
		return func() { n.disk.Store(nil) }
	} else if err != nil {
		n.c.must(err)
	}
	return func() {
		n.disk.Store(nil)
		n.c.must(n.small.release())
	}
}

// Hangs blocks all writes of the node's raft, until they are released or the daemons are killed.
func (n *Node) Hangs() (free func()) {
	released := make(chan struct{})
	fault := func() error {
		select {
		case <-released:
		case <-*n.killed.Load():
		}
		return nil
	}
	n.disk.Store(&fault)
	return sync.OnceFunc(func() {
		n.disk.Store(nil)
		close(released)
	})
}

// SlowSyncs makes each sync of the node's raft take a time. A write has two, and one write runs at a
// time. The returned function ends that.
func (n *Node) SlowSyncs(each time.Duration) (end func()) {
	writer := make(chan struct{}, 1)
	n.disk.Store(new(func() error {
		writer <- struct{}{}
		defer func() { <-writer }()
		select {
		case <-time.After(2 * each):
		case <-*n.killed.Load():
		}
		return nil
	}))
	return func() { n.disk.Store(nil) }
}

// Reinstall gives a node that is down the disk of a newly installed machine.
func (n *Node) Reinstall() {
	n.c.t.Helper()
	if n.run != nil {
		n.c.t.Fatalf("%s runs", n.Short())
	}
	n.newRoot()
	n.cache.takeDirty()
	n.prepare()
}

// DialMasterd connects to masterd's socket, and DialNoded to that of noded, like a command of
// local root. Any goroutine may call them, at any time.
func (n *Node) DialMasterd(ctx context.Context) (net.Conn, error) {
	return n.socks.dial(ctx, filepath.Base(paths.Layout{}.MasterdSock()))
}

// DialNoded connects to noded's socket.
func (n *Node) DialNoded(ctx context.Context) (net.Conn, error) {
	return n.socks.dial(ctx, filepath.Base(paths.Layout{}.NodedSock()))
}

// Log returns the latest messages of all daemons.
func (c *Cluster) Log() string { return c.logs.text() }
