package sshd

import (
	"cmp"
	"context"
	"os"
	"strconv"
	"strings"

	"rolekey/internal/atomicfile"
	"rolekey/noded/system"
	"rolekey/sshkeys"
)

// Listeners returns the process IDs of listening sshd processes. If pidFile identifies a running sshd,
// only that process is returned. Otherwise the parameter all decides: with true, the result is
// every listening sshd of the machine; with false, it is nil.
func Listeners(pidFile string, all bool) []int {
	if pid, ok := listener(pidFile); ok {
		return []int{pid}
	}
	if all {
		return system.Proc.SSHDListeners()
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
	return pid, err == nil && pid > 1 && system.Proc.RunsSSHD(pid)
}

// runningOptions returns the command-line options of the sshd that the pid file identifies. If that
// sshd is not running, it returns the options of the last one seen, or else the options in sshd's
// systemd unit.
func (s *Server) runningOptions() []string {
	if s.options != nil {
		return s.options
	}

	var pidFile string
	if s.found != nil {
		pidFile = s.found.PidFile()
		if pidFile == "" && s.found.Told() {
			// sshd is configured without a pid file, so the recorded options could never be updated.
			// Discard them.
			s.seen = &recordedProcess{}
		}
	} else if last := s.recallListener(); last != nil {
		pidFile = last.PidFile
	}

	if pid, ok := listener(pidFile); ok {
		if text, _ := os.ReadFile(system.Proc.File(pid, "cmdline")); len(text) > 0 { // cmdline is empty while sshd reloads
			s.seen = &recordedProcess{pidFile, sshkeys.RunningOptions(string(text))}
			return s.seen.Options
		}
	}

	if last := s.recallListener(); last != nil && !s.socket.Accepts {
		return last.Options
	}
	return sshkeys.RunningOptions(s.socket.Command)
}

// recallListener returns the pid file and options of the last listening sshd that noded has seen. This
// information survives a restart of noded. The result is nil if noded has never seen a listening sshd.
func (s *Server) recallListener() *recordedProcess { return cmp.Or(s.seen, s.recallRecord().Listener) }

// mayHaveUnknownOptions reports whether systemd may start a listening sshd with options that noded does
// not know. sshd's systemd unit may take options from environment variables. So noded knows the options
// only once it has seen a listening sshd process.
func (s *Server) mayHaveUnknownOptions() bool {
	return s.host != nil && !s.socket.Accepts && s.recallListener() == nil
}

// findOwnSocket returns the systemd socket unit that starts this sshd on demand. It returns the zero
// value if there is none, or if sshd is already listening.
func (s *Server) findOwnSocket(ctx context.Context) (none system.SSHSocket) {
	if s.host == nil || s.found == nil || len(Listeners(s.found.PidFile(), false)) > 0 {
		return none
	}

	units, err := s.host.ListSSHSockets(ctx)
	if err != nil { // keep the previous result; ListEndpoints reports the error
		return s.socket
	}

	for _, u := range units {
		if u.IsStandard() && cmp.Or(sshkeys.FindConfigFile(u.Command), s.cfg.Paths.SSHDConfig()) == s.ConfigFile() {
			return u
		}
	}
	return none
}
