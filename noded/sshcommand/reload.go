package sshcommand

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/noded/sshd"
	"rolekey/noded/system"
)

// Reload makes the listening sshd read its configuration again. It finds the process through pidFile.
// If pidFile identifies no process and the argument all is true, every listening sshd of the machine is
// reloaded. An sshd that starts later reads the current configuration anyway.
//
// An sshd that inherited its socket from another process, such as systemd (ssh.socket), is terminated
// instead. On a reload such an sshd would open the port itself, and fail because the port is in use.
// The other process keeps listening and starts a new sshd at the next connection. Existing sessions
// have their own processes and continue. A login that is just beginning can fail, because systemd
// removes /run/sshd when the service stops.
//
// Reload waits a few seconds at most until a reloaded sshd listens again and sshd.Listeners finds it.
// Until then sshd refuses connections, and a second Reload would miss the process.
func Reload(pidFile string, all bool) error {
	all = all && len(sshd.Listeners(pidFile, false)) == 0
	for _, pid := range sshd.Listeners(pidFile, all) {
		signal := syscall.SIGHUP
		before := system.Proc.ListeningSockets(pid)
		if borrowsSocket(pid) {
			signal = syscall.SIGTERM
		}

		if err := syscall.Kill(pid, signal); err != nil && !errors.Is(err, syscall.ESRCH) {
			return fmt.Errorf("signal process %d: %w", pid, err)
		}

		if signal == syscall.SIGTERM {
			awaitClosed(pid)
		} else {
			awaitReloaded(pid, pidFile, all, before)
		}
	}
	return nil
}

const (
	reloadTime  = 5 * time.Second      // timeout for sshd's reload, which is slow on a busy machine
	reloadPause = 2 * time.Millisecond // polling interval while waiting for the reload
)

// awaitReloaded waits, for at most reloadTime, until the sshd process pid has finished reloading. The
// parameter before lists sshd's listening sockets from before the reload. The reload is finished
// when sshd listens only on new sockets, and sshd.Listeners finds the process again. By then sshd
// is ready to handle further signals.
func awaitReloaded(pid int, pidFile string, all bool, before []string) {
	ctx, cancel := slack.WithTimeout(context.Background(), reloadTime)
	defer cancel()
	for len(before) > 0 && syscall.Kill(pid, 0) == nil {
		now := system.Proc.ListeningSockets(pid)
		anew := len(now) > 0 && !slices.ContainsFunc(now, func(link string) bool { return slices.Contains(before, link) })
		if (anew && slices.Contains(sshd.Listeners(pidFile, all), pid)) || task.Pause(ctx, reloadPause, nil) != nil {
			return
		}
	}
}

// lenderOf returns the parent of process pid. ok reports whether the parent also holds one of pid's
// listening sockets, as with socket activation.
func lenderOf(pid int) (parent int, ok bool) {
	parent, _ = system.Proc.Stat(pid)
	theirs := system.Proc.Sockets(parent)
	return parent, slices.ContainsFunc(system.Proc.ListeningSockets(pid), func(link string) bool { return slices.Contains(theirs, link) })
}

func borrowsSocket(pid int) bool {
	_, ok := lenderOf(pid)
	return ok
}

// awaitClosed waits until a process accepts no more connections.
func awaitClosed(pid int) {
	ctx, cancel := slack.WithTimeout(context.Background(), reloadTime)
	defer cancel()
	for len(system.Proc.ListeningSockets(pid)) > 0 {
		if task.Pause(ctx, reloadPause, nil) != nil {
			return
		}
	}
}

// noded terminates a socket-activated sshd at most maxTerminations times within terminationWindow. By default, systemd
// starts a service at most five times in ten seconds. Beyond that it closes the socket, and nobody can
// log in until an administrator starts the socket again.
const (
	maxTerminations   = 3
	terminationWindow = 12 * time.Second
)

// recordTermination records the current time in c.terminations if the coming reload will terminate a
// socket-activated sshd. postponeReload uses these times to limit the rate of restarts.
func (c *Command) recordTermination(pidFile string) {
	if slices.ContainsFunc(sshd.Listeners(pidFile, c.ownMachine()), borrowsSocket) {
		c.terminations = append(c.terminations[max(0, len(c.terminations)-maxTerminations+1):], time.Now())
	}
}

// postponeReload reports whether a reload must wait because sshd has been terminated maxTerminations times
// within terminationWindow. If so, it sets a timer that wakes Watch when the wait is over.
func (c *Command) postponeReload() bool {
	if len(c.terminations) < maxTerminations || time.Since(c.terminations[0]) >= terminationWindow {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.postponed = c.terminations[0].Add(terminationWindow)
	time.AfterFunc(time.Until(c.postponed), func() { task.Poke(c.wakeup) })
	return true
}

// endPostponement stops reporting a postponed reload of sshd as pending work. Watch calls it after
// triggering the reload that was due at the given time. A reload that has been postponed beyond that
// time stays pending.
func (c *Command) endPostponement(due time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !due.Before(c.postponed) {
		c.postponed = time.Time{}
	}
}
