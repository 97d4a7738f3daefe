package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"

	"golang.org/x/sys/unix"

	"rolekey/tests/harness/lab"
)

// highestPriority is the lowest nice value.
const highestPriority = -20

// prioritizeMasterd runs the masterd of these nodes at the highest priority.
//
// In a real cluster, a voter does not share its processors with the other nodes. Beside the sshd of a
// hundred nodes, it misses raft's heartbeats, and the elections abort the commands that are measured.
func prioritizeMasterd(nodes []lab.Node) error {
	for _, n := range nodes {
		if err := prioritizeSession(n.PIDs.Masterd); err != nil {
			return fmt.Errorf("raise the priority of masterd on %s: %w", n.Name, err)
		}
	}
	return nil
}

// prioritizeSession needs a process that leads a session, as the daemons of the lab do.
func prioritizeSession(pid int) error {
	if session, err := unix.Getsid(pid); err != nil || session != pid {
		return errors.Join(fmt.Errorf("process %d leads no session", pid), err)
	}
	if err := unix.Setpriority(unix.PRIO_PGRP, pid, highestPriority); err != nil {
		return err
	}
	// A kernel with autogroups first divides the time among sessions; see sched(7).
	err := os.WriteFile(fmt.Sprintf("/proc/%d/autogroup", pid), []byte(strconv.Itoa(highestPriority)), 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
