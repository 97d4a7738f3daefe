package vcluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync"
	"sync/atomic"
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
// time. The returned function ends that; restarts and other faults of the disk do not. Of several
// delays, the latest counts.
func (n *Node) SlowSyncs(each time.Duration) (end func()) {
	delay := &syncDelay{each: each, writer: make(chan struct{}, 1), earlier: n.delay.Load()}
	n.delay.Store(delay)
	return func() { delay.hasEnded.Store(true) }
}

// syncDelay is the effect of one call of SlowSyncs.
type syncDelay struct {
	each     time.Duration
	writer   chan struct{} // held during a write
	earlier  *syncDelay
	hasEnded atomic.Bool
}

// delayWrite takes as long as a write of raft.
func (n *Node) delayWrite() {
	delay := n.delay.Load()
	for delay != nil && delay.hasEnded.Load() {
		delay = delay.earlier
	}
	if delay == nil {
		return
	}

	delay.writer <- struct{}{}
	defer func() { <-delay.writer }()
	select {
	case <-time.After(2 * delay.each):
	case <-*n.killed.Load():
	}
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
