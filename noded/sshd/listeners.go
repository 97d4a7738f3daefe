package sshd

import (
	"cmp"
	"context"
	"os"
	"strconv"
	"strings"

	"rolekey/internal/atomicfile"
	"rolekey/noded/internal/systemd"
	"rolekey/noded/processes"
	"rolekey/sshkeys"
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

// runningOptions returns the options on the command line of the sshd in the pid file. While none
// runs they are those of the last one, or else what its unit shows.
func (s *Server) runningOptions() []string {
	if s.options != nil {
		return s.options
	}
	var pidFile string
	if s.found != nil {
		pidFile = s.found.PidFile()
		if pidFile == "" && s.found.Told() { // no listener could ever correct the record
			s.seen = &recordedProcess{}
		}
	} else if last := s.recallListener(); last != nil {
		pidFile = last.PidFile
	}
	if pid, ok := listener(pidFile); ok {
		if text, _ := os.ReadFile(processes.System.File(pid, "cmdline")); len(text) > 0 { // it is empty during a reload
			s.seen = &recordedProcess{pidFile, sshkeys.RunningOptions(string(text))}
			return s.seen.Options
		}
	}
	if last := s.recallListener(); last != nil && !s.socket.Accepts {
		return last.Options
	}
	return sshkeys.RunningOptions(s.socket.Command)
}

// recallListener returns the last listener that this or an earlier run has seen, or nil.
func (s *Server) recallListener() *recordedProcess { return cmp.Or(s.seen, s.recallRecord().Listener) }

// mayHaveUnknownOptions reports whether systemd has yet to start the first listener that noded sees.
// Its unit may take options from variables.
func (s *Server) mayHaveUnknownOptions() bool {
	return s.host != nil && !s.socket.Accepts && s.recallListener() == nil
}

// findOwnSocket returns the socket unit that starts this sshd, if no listener runs.
func (s *Server) findOwnSocket(ctx context.Context) (none systemd.SSHSocket) {
	if s.host == nil || s.found == nil || len(Listeners(s.found.PidFile(), false)) > 0 {
		return none
	}
	units, err := s.host.ListSSHSockets(ctx)
	if err != nil { // ListEndpoints reports it
		return s.socket
	}
	for _, u := range units {
		if u.IsStandard() && cmp.Or(sshkeys.FindConfigFile(u.Command), s.cfg.Paths.SSHDConfig()) == s.ConfigFile() {
			return u
		}
	}
	return none
}
