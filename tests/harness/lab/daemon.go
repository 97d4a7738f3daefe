package lab

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"rolekey/internal/task"
)

// stopTimeout is how long a daemon may take to end after SIGTERM.
const stopTimeout = 30 * time.Second

// daemon tracks one of a node's daemons, whether or not it is running. It is guarded by node.mu.
type daemon struct {
	name string
	proc atomic.Pointer[process] // latest process, or nil if never started; may be read without the lock

	// sessions are the processes that a killed sshd left behind. SSH sessions survive
	// their sshd, as on a real machine.
	sessions []procID
}

func (d *daemon) running() bool { return d.livePID() != 0 }

// livePID returns the pid of the daemon, or 0 if it is not running.
func (d *daemon) livePID() int {
	if p := d.proc.Load(); p != nil && !p.ended() {
		return p.pid
	}
	return 0
}

// startDaemon starts a daemon and waits until it is ready. sshd is ready when it sends its SSH banner.
// noded and masterd report readiness with sd_notify(3).
func (h *holder) startDaemon(ctx context.Context, n *node, d *daemon) error {
	log, err := os.OpenFile(n.Log(d.name), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return fmt.Errorf("open log: %w", err)
	}
	defer log.Close()
	null, err := os.Open(os.DevNull)
	if err != nil {
		return fmt.Errorf("open null device: %w", err)
	}
	defer null.Close()

	c := h.daemonCommand(n, d.name)
	c.files = []*os.File{null, log, log}
	var ready *notifySocket
	if d.name != SSHD {
		if ready, err = listenNotify(n, d.name); err != nil {
			return err
		}
		c.env = append(c.env, "NOTIFY_SOCKET="+ready.address)
	}

	p, err := h.spawn.start(c)
	if err != nil {
		if ready != nil {
			ready.conn.Close()
		}
		return err
	}

	d.proc.Store(p)
	h.watch(p, ready)
	return h.awaitReady(ctx, n, d, ready)
}

func (h *holder) daemonCommand(n *node, name string) command {
	if n.machine != nil {
		return h.machineCommand(n, name)
	}
	if name == SSHD {
		// Run sshd in the foreground (-D) and make it log to stderr (-e).
		argv := []string{h.tools.SSHD, "-D", "-e", "-f", filepath.Join(n.Root, "etc/ssh/sshd_config")}
		env := append(h.nodeEnv(n, os.Environ()), h.tools.SSHDEnv...)
		return command{path: h.tools.SSHD, argv: argv, env: env, dir: n.Root}
	}
	path := filepath.Join(h.state.Bin, name)
	return command{path: path, argv: []string{path, "--root", n.Root}, env: h.nodeEnv(n, os.Environ()), dir: n.Root}
}

// watch updates cluster.json with the pid of the new daemon p, and again when p exits. While p runs,
// watch reads the daemon's sd_notify messages from the given socket. The socket may be nil.
func (h *holder) watch(p *process, ready *notifySocket) {
	h.publish()
	h.group.Go(func() {
		if ready != nil {
			ready.read()
		}
	})
	h.group.Go(func() {
		<-p.done
		if ready != nil {
			ready.conn.Close()
		}
		h.publish()
	})
}

func (h *holder) awaitReady(ctx context.Context, n *node, d *daemon, ready *notifySocket) error {
	p := d.proc.Load()
	ctx, cancel := context.WithTimeout(ctx, h.spec.readyLimit())
	defer cancel()

	var said <-chan struct{}
	if ready != nil {
		said = ready.ready
	} else {
		said = greeting(ctx, n.Address, n.SSHPort)
	}

	select {
	case <-said:
		return nil
	case <-p.done:
		return fmt.Errorf("start %s on %s: it ended with %v; its log ends with:\n%s", d.name, n.Name, p, tail(n.Log(d.name), 8))
	case <-ctx.Done():
		return fmt.Errorf("start %s on %s: not ready after %v; its log ends with:\n%s", d.name, n.Name, h.spec.readyLimit(), tail(n.Log(d.name), 8))
	}
}

// notifySocket receives the sd_notify messages of one daemon. It normally has an abstract address, so
// that the path length of the cluster's directory does not matter. If the daemon has its own network
// namespace, the socket is a file instead, because abstract addresses are local to a network namespace.
type notifySocket struct {
	address string
	conn    *net.UnixConn
	ready   chan struct{}
}

func listenNotify(n *node, daemon string) (*notifySocket, error) {
	address := "@rolekey-lab-" + randomText()
	local := address
	if n.machine != nil {
		address = "/run/devcluster/" + daemon + ".notify"
		path := filepath.Join(n.Root, address)
		if err := removeIfThere(path); err != nil {
			return nil, err
		}
		short, dir, err := viaDir(path)
		if err != nil {
			return nil, err
		}
		defer dir.Close()
		local = short
	}

	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: local, Net: "unixgram"})
	if err != nil {
		return nil, fmt.Errorf("listen for notifications: %w", err)
	}

	if n.machine != nil {
		if err := os.Chmod(local, 0o666); err != nil { // masterd does not run as root, but must write to the socket
			conn.Close()
			return nil, fmt.Errorf("open notifications to all: %w", err)
		}
	}
	return &notifySocket{address: address, conn: conn, ready: make(chan struct{})}, nil
}

// read closes s.ready when the daemon sends READY=1. It keeps reading until the socket is closed, so
// that the daemon never blocks on a notification.
func (s *notifySocket) read() {
	buf := make([]byte, 8192)
	said := false
	for {
		n, err := s.conn.Read(buf)
		if err != nil {
			return
		}

		for line := range bytes.SplitSeq(buf[:n], []byte("\n")) {
			if string(line) == "READY=1" && !said {
				said = true
				close(s.ready)
			}
		}
	}
}

// greeting returns a channel that is closed when sshd answers at the address.
func greeting(ctx context.Context, address string, port int) <-chan struct{} {
	up := make(chan struct{})
	go func() {
		backoff := task.Backoff{First: 5 * time.Millisecond, Max: 500 * time.Millisecond}
		if task.Retry(ctx, backoff, func() (bool, error) { return greets(ctx, net.JoinHostPort(address, itoa(port))), nil }) == nil {
			close(up)
		}
	}()
	return up
}

func greets(ctx context.Context, address string) bool {
	var d net.Dialer
	conn, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer conn.Close()
	if limit, ok := ctx.Deadline(); ok {
		_ = conn.SetReadDeadline(limit) // fails only on a closed connection
	}
	buf := make([]byte, 4)
	_, err = io.ReadFull(conn, buf)
	return err == nil && string(buf) == "SSH-"
}

// stopDaemons stops masterd, noded and sshd on a node with SIGTERM, in that order, and kills their
// descendants. If a daemon does not exit within stopTimeout, stopDaemons kills it and returns an error.
func (h *holder) stopDaemons(n *node) error {
	var errs []error
	for _, d := range []*daemon{n.daemons[Masterd], n.daemons[Noded], n.daemons[SSHD]} {
		tree := d.sessions
		if pid := d.livePID(); pid != 0 {
			tree = append(tree, descendants(pid)...)
		}

		if err := h.stopOne(d); err != nil {
			errs = append(errs, fmt.Errorf("stop %s on %s: %w", d.name, n.Name, err))
		}
		killTree(tree, syscall.SIGKILL)
		d.sessions = nil
	}

	killTree(n.machine.orphans(), syscall.SIGKILL)
	return errors.Join(errs...)
}

func (h *holder) stopOne(d *daemon) error {
	p := d.proc.Load()
	if p == nil {
		return nil
	}

	if err := h.spawn.signal(p, syscall.SIGTERM, false); err != nil {
		return ignoreDone(err)
	}
	// Resume the daemon in case it was paused with SIGSTOP, or it would not handle the SIGTERM.
	_ = h.spawn.signal(p, syscall.SIGCONT, false)

	select {
	case <-p.done:
		return nil
	case <-time.After(stopTimeout):
	}

	if err := h.spawn.signal(p, syscall.SIGKILL, true); err != nil {
		return ignoreDone(err)
	}
	<-p.done
	return fmt.Errorf("it ignored SIGTERM for %v and was killed", stopTimeout)
}

// signalDaemon sends sig to one daemon. If sig is SIGKILL, it waits for the daemon to exit.
func (h *holder) signalDaemon(d *daemon, sig syscall.Signal) error {
	p := d.proc.Load()
	if p == nil {
		return nil
	}
	if sig == syscall.SIGKILL && d.name == SSHD {
		d.sessions = append(d.sessions, descendants(p.pid)...)
	}

	if err := h.spawn.signal(p, sig, false); err != nil {
		return ignoreDone(err)
	}
	if sig == syscall.SIGKILL {
		<-p.done
	}
	return nil
}

// signalAll sends sig to every process of a node, to simulate a power failure or a frozen machine.
func (h *holder) signalAll(n *node, sig syscall.Signal) error {
	var errs []error
	for _, name := range daemonNames {
		d := n.daemons[name]
		var tree []procID
		if pid := d.livePID(); pid != 0 {
			tree = descendants(pid)
		}

		errs = append(errs, h.signalDaemon(d, sig))
		killTree(append(tree, d.sessions...), sig)
		if sig == syscall.SIGKILL {
			d.sessions = nil
		}
	}

	killTree(n.machine.orphans(), sig)
	return errors.Join(errs...)
}

// killTree sends sig to each process in tree that is still running. It skips pids that have been
// reused.
func killTree(tree []procID, sig syscall.Signal) {
	for _, p := range tree {
		if p.running() {
			_ = syscall.Kill(p.pid, sig) // ignore the error: the process may have just exited
		}
	}
}

func ignoreDone(err error) error {
	if errors.Is(err, os.ErrProcessDone) {
		return nil
	}
	return err
}

// tail returns the last lines of a log.
func tail(path string, lines int) string {
	f, err := os.Open(path)
	if err != nil {
		return "(no log: " + err.Error() + ")"
	}
	defer f.Close()

	if st, err := f.Stat(); err == nil && st.Size() > 64<<10 {
		_, _ = f.Seek(-64<<10, io.SeekEnd)
	}
	b, err := io.ReadAll(f)
	if err != nil {
		return "(no log: " + err.Error() + ")"
	}

	all := strings.Split(strings.TrimRight(string(b), "\n"), "\n")
	return "    " + strings.Join(all[max(0, len(all)-lines):], "\n    ")
}
