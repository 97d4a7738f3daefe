package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// startInBackground starts cmd so that it and its children get only the processor time that no other
// process wants. When the command's context is done, they all get SIGINT.
//
// The scheduling policy alone is not enough. Linux first divides the time among sessions (see "The
// autogroup feature" in sched(7)), and the daemons of test clusters have sessions of their own. So cmd
// also gets its own session, with the lowest priority.
func startInBackground(cmd *exec.Cmd) error {
	chrt, err := exec.LookPath("chrt")
	if err != nil {
		return err
	}
	cmd.Path, cmd.Args = chrt, append([]string{chrt, "--idle", "0"}, cmd.Args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	if err := cmd.Start(); err != nil {
		return err
	}

	if err := lowerSessionPriority(cmd.Process.Pid); err != nil {
		fmt.Fprintln(os.Stderr, "testsum: tests in virtual time may slow down the others:", err)
	}
	return nil
}

// lowerSessionPriority gives the session of a process the lowest priority.
func lowerSessionPriority(pid int) error {
	// Without privileges, Linux accepts only ten such changes a second, and answers EAGAIN to the others.
	for turns := time.Tick(100 * time.Millisecond); ; <-turns {
		err := os.WriteFile(fmt.Sprintf("/proc/%d/autogroup", pid), []byte("19"), 0)
		if errors.Is(err, fs.ErrNotExist) {
			return nil // this kernel does not divide the time among sessions
		}
		if !errors.Is(err, syscall.EAGAIN) {
			return err
		}
	}
}
