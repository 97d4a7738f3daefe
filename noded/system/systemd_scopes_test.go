package system

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"testing"
)

const serviceGroup = "0::/system.slice/web.service\n"

// writeOldProcess adds one that began just after the boot. Its stack moves when it executes a program.
func (h ganetiHost) writeOldProcess(pid, stack int, environment string) {
	zeros := func(n int) string { return strings.Repeat("0 ", n) }
	for name, text := range map[string]string{
		"stat":    fmt.Sprintf("%d (web) S 1 %s1 %s%d %s\n", pid, zeros(17), zeros(5), stack, zeros(24)),
		"cmdline": "web\x00", "cgroup": serviceGroup, "environ": environment, "status": "Name:\tweb\nUid:\t0\t0\n",
	} {
		h.writeFile(h.proc.File(pid, name), text)
	}
}

func newBusyHost(t *testing.T, processes int) ganetiHost {
	h := newGanetiHost(t)
	h.table = &ProcessTable{Dir: h.proc}
	for i := range processes {
		h.writeOldProcess(5000000+i, 1, "PATH=/bin\x00")
	}
	if list, err := h.ListSessions(0); len(list) > 0 || err != nil {
		t.Fatalf("services count as sessions: %v, %v", list, err)
	}
	return h
}

func TestOldProcessesAreReadOnce(t *testing.T) {
	const count = 100
	h := newBusyHost(t, count)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	countReads := func() (reads int) {
		text, err := os.ReadFile("/proc/thread-self/io")
		h.must(err)
		_, err = fmt.Sscanf(string(text), "rchar: %d\nwchar: %d\nsyscr: %d", new(int), new(int), &reads)
		h.must(err)
		return reads
	}
	for look, want := range map[Look]int{ForLogin: 0, ForCleanup: 0, BeginFull(): 2} {
		before := countReads()
		for range 5 {
			_, err := h.ListSessionsWith(look, 0)
			h.must(err)
		}
		if got := (countReads() - before) / count; got != want {
			t.Errorf("%v: %d reads of each process, want %d", look, got, want)
		}
	}
}

func TestG4OldProcessesAreNotMissed(t *testing.T) {
	const pid, connection = 5000000, "SSH_CONNECTION=192.0.2.1 4000 192.0.2.2 22\x00"
	for name, change := range map[string]func(ganetiHost){
		"moved into a session": func(h ganetiHost) {
			h.writeFile(h.proc.File(pid, "cgroup"), "0::/user.slice/user-0.slice/session-7.scope\n")
		},
		"moved into sshd's unit": func(h ganetiHost) { h.writeFile(h.proc.File(pid, "cgroup"), "0::/system.slice/ssh.service\n") },
		"another program":        func(h ganetiHost) { h.writeOldProcess(pid, 2, connection) },
		"reused PID": func(h ganetiHost) {
			h.must(os.Rename(h.proc.File(pid, ""), h.at.In("/ended")))
			h.writeOldProcess(pid, 1, connection)
		},
	} {
		h := newBusyHost(t, 3)
		change(h)
		if list, err := h.ListSessions(0); err != nil || len(list) != 1 || list[0].Processes[0].PID != pid {
			t.Errorf("%s: %+v, %v", name, list, err)
		}
	}
}
