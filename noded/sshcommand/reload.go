package sshcommand

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"rolekey/internal/slack"
	"rolekey/internal/wake"
	"rolekey/noded/processes"
	"rolekey/noded/sshd"
)

// Reload makes the sshd that accept connections follow their configuration anew. all says
// that every sshd of the machine counts if the pid file names none. An sshd that starts
// later reads its configuration anyway.
//
// An sshd that got its socket from another process, such as systemd (ssh.socket), is ended
// instead. If it were told to reload it would open the port itself, and fail because the
// port is in use. The other process goes on listening and starts a new sshd at the next
// connection. Sessions have processes of their own and go on. A login that is just beginning
// can fail, because systemd removes /run/sshd with the service.
//
// Reload waits a moment until sshd listens again, and has said so: until then it refuses
// connections, and another Reload would not find it.
func Reload(pidFile string, all bool) error {
	all = all && len(sshd.Listeners(pidFile, false)) == 0
	for _, pid := range sshd.Listeners(pidFile, all) {
		signal := syscall.SIGHUP
		before := processes.System.ListeningSockets(pid)
		if borrowsSocket(pid) {
			signal = syscall.SIGTERM
		}
		if err := syscall.Kill(pid, signal); err != nil && !errors.Is(err, syscall.ESRCH) {
			return fmt.Errorf("signal process %d: %w", pid, err)
		}
		if signal == syscall.SIGTERM {
			awaitClosed(pid)
		} else {
			awaitAnew(pid, pidFile, all, before)
		}
	}
	return nil
}

const (
	reloadTime  = 5 * time.Second      // a busy machine takes long
	reloadPause = 2 * time.Millisecond // between two looks
)

// awaitAnew waits until a process listens at other sockets than before, and Listeners finds it
// in the same way as before. sshd heeds signals by then.
func awaitAnew(pid int, pidFile string, all bool, before []string) {
	ctx, cancel := slack.WithTimeout(context.Background(), reloadTime)
	defer cancel()
	for len(before) > 0 && syscall.Kill(pid, 0) == nil {
		now := processes.System.ListeningSockets(pid)
		anew := len(now) > 0 && !slices.ContainsFunc(now, func(link string) bool { return slices.Contains(before, link) })
		if (anew && slices.Contains(sshd.Listeners(pidFile, all), pid)) || wake.Pause(ctx, reloadPause, nil) != nil {
			return
		}
	}
}

// lenderOf returns the parent of a process if both listen on the same socket.
func lenderOf(pid int) (parent int, ok bool) {
	parent, _ = processes.System.Stat(pid)
	theirs := processes.System.Sockets(parent)
	return parent, slices.ContainsFunc(processes.System.ListeningSockets(pid), func(link string) bool { return slices.Contains(theirs, link) })
}

func borrowsSocket(pid int) bool {
	_, ok := lenderOf(pid)
	return ok
}

// awaitClosed waits until a process accepts no more connections.
func awaitClosed(pid int) {
	ctx, cancel := slack.WithTimeout(context.Background(), reloadTime)
	defer cancel()
	for len(processes.System.ListeningSockets(pid)) > 0 {
		if wake.Pause(ctx, reloadPause, nil) != nil {
			return
		}
	}
}

// By default systemd starts a service at most five times in ten seconds. After that it closes
// the socket, and nobody can log in until an administrator starts it again.
const (
	maxEnds   = 3
	endWindow = 12 * time.Second
)

// countEnd notes the time if Reload is about to end an sshd.
func (c *Command) countEnd(pidFile string) {
	if slices.ContainsFunc(sshd.Listeners(pidFile, c.ownMachine()), borrowsSocket) {
		c.ends = append(c.ends[max(0, len(c.ends)-maxEnds+1):], time.Now())
	}
}

// postponeReload reports whether sshd was ended too often lately. Then Watch tells when that
// is over.
func (c *Command) postponeReload() bool {
	if len(c.ends) < maxEnds || time.Since(c.ends[0]) >= endWindow {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.postponed = c.ends[0].Add(endWindow)
	time.AfterFunc(time.Until(c.postponed), func() { wake.Poke(c.news) })
	return true
}

// endPostponement stops reporting a postponed reload as pending, if it was due by the given time.
// Watch calls it after it has passed the work on.
func (c *Command) endPostponement(due time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !due.Before(c.postponed) {
		c.postponed = time.Time{}
	}
}
