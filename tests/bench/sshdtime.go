package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"rolekey/internal/testing/lab"
	"rolekey/noded/processes"
	"rolekey/tests/kit"
)

// msPerTick is the unit of the times in /proc/PID/stat.
const msPerTick = 10

// readLoginCPU returns the milliseconds of processor time that the logins to these nodes have used
// so far. The kernel adds the time of a login to that of sshd at its end, so this waits for it.
func readLoginCPU(ctx context.Context, nodes []lab.Node) (sum float64, err error) {
	if _, err := kit.Until(ctx, patience, func(context.Context) error { return checkLoginsEnded(nodes) }); err != nil {
		return 0, err
	}
	for _, n := range nodes {
		used, err := readChildrenCPU(n.PIDs.SSHD)
		if err != nil {
			return 0, err
		}
		sum += used
	}
	return sum, nil
}

func checkLoginsEnded(nodes []lab.Node) error {
	all, err := processes.System.List("")
	for _, n := range nodes {
		if slices.ContainsFunc(all, func(p processes.Process) bool { return p.Parent == n.PIDs.SSHD }) {
			return fmt.Errorf("a login to %s has not ended", n.Name)
		}
	}
	return err
}

// readChildrenCPU returns the processor time of a process's children that have ended: cutime and
// cstime, the fields 16 and 17 in proc_pid_stat(5).
func readChildrenCPU(pid int) (float64, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, fmt.Errorf("read processor time of sshd: %w", err)
	}
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:])) // from field 3 on
	var user, system float64
	if _, err := fmt.Sscan(strings.Join(fields[min(13, len(fields)):], " "), &user, &system); err != nil {
		return 0, fmt.Errorf("read processor time of sshd: %w", err)
	}
	return (user + system) * msPerTick, nil
}
