package logins

import (
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"testing"

	"rolekey/noded/system"
)

// startChild starts a process that is listed with a parent. finish ends it, and reports whether it got a signal.
func startChild(t *testing.T, parent int) (p system.Process, finish func() bool) {
	cmd := exec.CommandContext(t.Context(), "cat")
	input, err := cmd.StdinPipe()
	if err := errors.Join(err, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	p.PID, p.Parent = cmd.Process.Pid, parent
	return p, func() bool { _ = input.Close(); return cmd.Wait() != nil }
}

// TestEndSparesGaneti: a daemon that has not detached yet outlives the login that starts it.
func TestEndSparesGaneti(t *testing.T) {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP) // children must not inherit an ignored SIGHUP
	defer signal.Stop(hangups)
	s := newCleaner(t, nil)
	s.proc, s.root = system.ProcDir(t.TempDir()), t.TempDir()
	sshd, finishSSHD := startChild(t, 0)
	shell, finishShell := startChild(t, sshd.PID)
	daemon, finishDaemon := startChild(t, shell.PID)
	job, finishJob := startChild(t, daemon.PID)
	if err := errors.Join(os.MkdirAll(filepath.Join(s.root, "usr/sbin"), 0o700), os.Mkdir(s.proc.File(daemon.PID, ""), 0o700),
		os.Symlink("/usr/lib/ganeti/3.0/usr/sbin/ganeti-luxid", s.proc.File(daemon.PID, "exe"))); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(s.root, "usr/sbin/ganeti-noded"), nil)
	s.endLogin(&login{serves: []system.Process{sshd}}, []system.Process{sshd, shell, daemon, job}, verdict{cause: byAddress})
	got := [...]bool{finishSSHD(), finishShell(), finishDaemon(), finishJob()}
	if want := [...]bool{true, true, false, false}; got != want {
		t.Errorf("signaled: %v, want %v", got, want)
	}
}

func TestLeftoverTellsOfGaneti(t *testing.T) {
	if !describeLeftover(system.Session{HasGaneti: true}).HasGaneti {
		t.Error("the report lets the master advise stopping a scope with Ganeti")
	}
}
