package lab

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
)

// procID identifies a process even if its pid is used again.
type procID struct {
	pid   int
	start uint64 // start time of the process, in clock ticks since boot
}

// procStat is the part of /proc/PID/stat that this package needs (proc(5)).
type procStat struct {
	procID
	ppid   int
	zombie bool
}

func readStat(pid int) (procStat, bool) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return procStat{}, false
	}

	// Skip past the last ')', because the second field, the command name, can contain spaces and
	// parentheses.
	f := bytes.Fields(b[bytes.LastIndexByte(b, ')')+1:])
	if len(f) < 20 {
		return procStat{}, false
	}

	ppid, err1 := strconv.Atoi(string(f[1]))
	start, err2 := strconv.ParseUint(string(f[19]), 10, 64)
	if err1 != nil || err2 != nil {
		return procStat{}, false
	}
	dead := f[0][0] == 'Z' || f[0][0] == 'X'
	return procStat{procID: procID{pid, start}, ppid: ppid, zombie: dead}, true
}

// running reports whether the process still exists and is not a zombie.
func (p procID) running() bool {
	st, ok := readStat(p.pid)
	return ok && st.procID == p && !st.zombie
}

// descendants returns the running children, grandchildren and so on of pid, parents first.
func descendants(pid int) []procID {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil
	}

	children := map[int][]procStat{}
	for _, e := range entries {
		n, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		if st, ok := readStat(n); ok {
			children[st.ppid] = append(children[st.ppid], st)
		}
	}

	return collect(children, pid, nil)
}

func collect(children map[int][]procStat, pid int, out []procID) []procID {
	for _, c := range children[pid] {
		if !c.zombie {
			out = append(out, c.procID)
		}
		out = collect(children, c.pid, out)
	}
	return out
}

// mentions reports whether the command line of process pid contains the given text.
func mentions(pid int, text string) bool {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return err == nil && strings.Contains(string(b), text)
}
