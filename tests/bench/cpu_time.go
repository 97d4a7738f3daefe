package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"rolekey/tests/harness/kit"
)

// cputime is the processor time in milliseconds of all daemons of each kind.
type cputime struct{ noded, masterd float64 }

func (t cputime) since(o cputime) cputime { return cputime{t.noded - o.noded, t.masterd - o.masterd} }

// readCPU returns the processor time that the daemons of a cluster have used so far.
func readCPU(ctx context.Context, c *kit.Cluster) (t cputime, err error) {
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return t, err
	}
	for _, n := range nodes {
		for pid, sum := range map[int]*float64{n.PIDs.Noded: &t.noded, n.PIDs.Masterd: &t.masterd} {
			used, err := processCPU(pid)
			if err != nil {
				return t, err
			}
			*sum += used
		}
	}
	return t, nil
}

// processCPU adds up the times of a process's threads. These are exact. The kernel gives the
// process's sum only in ticks.
func processCPU(pid int) (used float64, err error) {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	if err != nil || len(threads) == 0 {
		return 0, fmt.Errorf("read processor time of process %d: it has no threads (%v)", pid, err)
	}
	for _, path := range threads {
		b, err := os.ReadFile(path)
		if err != nil {
			continue // the thread has ended
		}
		var ns int64
		if _, err := fmt.Fscan(strings.NewReader(string(b)), &ns); err != nil {
			return 0, fmt.Errorf("read processor time of process %d: %w", pid, err)
		}
		used += float64(ns) / 1e6
	}
	return used, nil
}

// msPerTick is the unit of the times in /proc/PID/stat.
const msPerTick = 10

// readChildrenCPU returns the processor time of a process's children that have ended: cutime and
// cstime, the fields 16 and 17 in proc_pid_stat(5).
func readChildrenCPU(pid int) (float64, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, fmt.Errorf("read processor time of process %d: %w", pid, err)
	}
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:])) // from field 3 on
	var user, system float64
	if _, err := fmt.Sscan(strings.Join(fields[min(13, len(fields)):], " "), &user, &system); err != nil {
		return 0, fmt.Errorf("read processor time of process %d: %w", pid, err)
	}
	return (user + system) * msPerTick, nil
}
