package system

import (
	"context"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"rolekey/internal/paths"
)

// ganetiHost is a machine with Ganeti whose processes are real, and whose scopes are simulated.
// Its systemctl always fails.
type ganetiHost struct {
	*Systemd
	t *testing.T
}

func newGanetiHost(t *testing.T) ganetiHost {
	h := ganetiHost{&Systemd{at: paths.Layout{Root: t.TempDir()}, proc: ProcDir(t.TempDir())}, t}
	h.writeFile(h.at.In("/usr/sbin/ganeti-noded"), "")
	h.must(os.MkdirAll(h.at.In("/bin"), 0o700))
	h.must(os.Symlink("/bin/false", h.at.In("/bin/systemctl")))
	return h
}

func (h ganetiHost) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h ganetiHost) writeFile(path, text string) {
	h.must(os.MkdirAll(filepath.Dir(path), 0o700))
	h.must(os.WriteFile(path, []byte(text), 0o600))
}

// member is a process that runs until its input ends.
type member struct {
	*exec.Cmd
	input io.Closer
}

func (m member) wasSignaled() bool {
	_ = m.input.Close()
	return m.Wait() != nil
}

// startMember starts a process in a session. It holds its PID file open, if it has one.
func (h ganetiHost) startMember(session, pidFile string) member {
	cmd := exec.CommandContext(h.t.Context(), "cat")
	input, err := cmd.StdinPipe()
	h.must(err)
	if pidFile != "" {
		h.writeFile(h.at.In(pidFile), "")
		f, err := os.Open(h.at.In(pidFile))
		h.must(err)
		defer func() { h.must(f.Close()) }()
		cmd.ExtraFiles = []*os.File{f}
	}
	h.must(cmd.Start())
	pid := cmd.Process.Pid
	if pidFile != "" {
		h.writeFile(h.at.In(pidFile), strconv.Itoa(pid))
	}
	h.writeFile(h.at.In(sessionsDir+session), "UID=0\nSERVICE=sshd\nMONOTONIC=1\n")
	h.writeFile(h.proc.File(pid, "cgroup"), "0::/user.slice/user-0.slice/session-"+session+".scope\n")
	for _, name := range []string{"stat", "fd"} {
		h.must(os.Symlink(Proc.File(pid, name), h.proc.File(pid, name)))
	}
	return member{cmd, input}
}

func TestSessionsSpareGaneti(t *testing.T) {
	for name, end := range map[string]func(*Systemd, context.Context, []string) error{"stop": (*Systemd).StopSessions, "kill": (*Systemd).KillSessions} {
		t.Run(name, func(t *testing.T) {
			h := newGanetiHost(t)
			daemon, instance := h.startMember("1", "/run/ganeti/ganeti-noded.pid"), h.startMember("2", "/run/ganeti/kvm-hypervisor/pid/web")
			beside, alone := h.startMember("2", ""), h.startMember("3", "")
			list, err := h.ListSessions(0)
			if err != nil || len(list) != 2 || !list[0].HasGaneti || list[1].HasGaneti ||
				len(list[0].Processes) != 1 || list[0].Processes[0].PID != beside.Process.Pid {
				t.Errorf("sessions: %+v, %v", list, err)
			}
			if err := end(h.Systemd, t.Context(), []string{"1", "2"}); err != nil {
				t.Errorf("systemctl was run for a scope with Ganeti: %v", err)
			}
			if end(h.Systemd, t.Context(), []string{"3"}) == nil {
				t.Error("systemctl was not run for a scope without Ganeti")
			}
			got := [...]bool{daemon.wasSignaled(), instance.wasSignaled(), beside.wasSignaled(), alone.wasSignaled()}
			if want := [...]bool{false, false, true, false}; got != want {
				t.Errorf("signaled: %v, want %v", got, want)
			}
		})
	}
}
