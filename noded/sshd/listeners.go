package sshd

import (
	"strconv"
	"strings"

	"rolekey/internal/atomicfile"
	"rolekey/noded/processes"
)

// Listeners returns the processes of sshd that accept connections: the one that the pid
// file names, or, if it names none and all is true, every one of this machine.
func Listeners(pidFile string, all bool) []int {
	if pid, ok := listener(pidFile); ok {
		return []int{pid}
	}
	if all {
		return processes.System.SSHDListeners()
	}
	return nil
}

func listener(pidFile string) (pid int, ok bool) {
	if pidFile == "" {
		return 0, false
	}
	text, err := atomicfile.ReadSmall(pidFile)
	if err != nil {
		return 0, false
	}
	pid, err = strconv.Atoi(strings.TrimSpace(string(text)))
	return pid, err == nil && pid > 1 && processes.System.RunsSSHD(pid)
}
