package system

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"rolekey/noded/sshdtest"
)

func catching(signals ...syscall.Signal) (mask uint64) {
	for _, s := range signals {
		mask |= 1 << (s - 1)
	}
	return mask
}

func describeRole(p Process) string {
	switch {
	case p.ServesChannels():
		return "channels"
	case p.ServesConnection():
		return "connection"
	case p.BelongsToSSHD():
		return "listener"
	}
	return "other"
}

// TestRolesWhateverTheTitle: the signals tell what a process of sshd does.
func TestRolesWhateverTheTitle(t *testing.T) {
	for caught, want := range map[uint64]string{
		0:                         "connection",
		catching(syscall.SIGALRM): "connection",
		catching(syscall.SIGALRM, syscall.SIGCHLD):                 "connection",
		catching(syscall.SIGHUP, syscall.SIGINT, syscall.SIGTERM):  "connection",
		catching(syscall.SIGCHLD):                                  "channels",
		catching(syscall.SIGCHLD, syscall.SIGINT, syscall.SIGTERM): "channels",
		catching(syscall.SIGHUP, syscall.SIGCHLD, syscall.SIGTERM): "listener",
	} {
		for _, title := range []string{"sshd: root [priv]", "sshd-session: root [postauth]", "sshd-next: root [unknown]", "/usr/sbin/sshd -D -R"} {
			if got := describeRole(Process{Title: title, program: "sshd", caught: caught}); got != want {
				t.Errorf("%q, catching %#x: %s, want %s", title, caught, got, want)
			}
		}
		for _, p := range []Process{{Title: "bash", program: "bash", caught: caught}, {program: "sshd", caught: caught}} {
			if p.BelongsToSSHD() || p.ServesChannels() {
				t.Errorf("%+v is %s", p, describeRole(p))
			}
		}
	}
}

// TestForkedListenerIsNotAuthenticated follows the order in which sshd resets the listener's handlers.
func TestForkedListenerIsNotAuthenticated(t *testing.T) {
	handlers := []syscall.Signal{syscall.SIGHUP, syscall.SIGTERM, syscall.SIGQUIT, syscall.SIGCHLD}
	for i := range handlers {
		if p := (Process{Title: "sshd: [accepted]", program: "sshd", caught: catching(handlers[i:]...)}); p.ServesChannels() {
			t.Errorf("it serves channels while it catches %v", handlers[i:])
		}
	}
}

// TestRolesByTitle: if the signals tell nothing, only the bare account proves a login.
func TestRolesByTitle(t *testing.T) {
	for want, titles := range map[string][]string{
		"channels": {"sshd: root", "sshd: root@pts/0", "sshd: root@notty", "sshd-session: root@pts/0,pts/1"},
		"connection": {
			"sshd: [accepted]", "sshd: [net]", "sshd: root [priv]", "sshd: root [net]", "sshd: unknown [priv]", "sshd: root [pam]",
			"sshd-session: root [postauth]", "sshd-auth: [session-auth early]", "sshd-auth: root", "sshd: something [else]",
		},
		"listener": {"sshd: /usr/sbin/sshd -D [listener] 0 of 10-100 startups"},
		"other":    {"", "bash", "rsync: root@pts/0"},
	} {
		for _, title := range titles {
			if got := describeRole(Process{Title: title}); got != want {
				t.Errorf("%q: %s, want %s", title, got, want)
			}
		}
	}
}

func TestDescribeThisProcess(t *testing.T) {
	p := Proc.Describe(ProcessID{PID: os.Getpid()})
	if p.Parent != os.Getppid() || p.Began == 0 || !p.catches(syscall.SIGSEGV) || p.catches(syscall.SIGKILL) {
		t.Errorf("%+v", p)
	}
	if uid, ok := Proc.User(p.PID); !ok || uid != os.Getuid() {
		t.Errorf("user %d, %v", uid, ok)
	}
}

// TestScriptIsNotSSHD: the kernel names a script's process after the script, such as an init script or
// a wrapper, and a shell catches the same signals as a server of channels.
func TestScriptIsNotSSHD(t *testing.T) {
	for _, name := range []string{"sshd", "sshd-keygen"} {
		path := filepath.Join(t.TempDir(), name)
		sshdtest.WriteScript(t, path, "#!/bin/sh\ntrap : CHLD; echo; read line\n")
		cmd := exec.Command(path, "-T")
		in, errIn := cmd.StdinPipe()
		out, errOut := cmd.StdoutPipe()
		if err := errors.Join(errIn, errOut, cmd.Start()); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { in.Close(); _ = cmd.Wait() })
		if _, err := out.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
		if p := Proc.Describe(ProcessID{PID: cmd.Process.Pid}); p.ProgramName() != name || p.BelongsToSSHD() || Proc.ServesWithoutTCP(p) {
			t.Errorf("%+v is %s", p, describeRole(p))
		}
	}
}

func TestTitleAloneIsNotOwnSSHD(t *testing.T) {
	p := Proc.Describe(ProcessID{PID: os.Getpid()})
	p.Title = "sshd: /usr/sbin/sshd -f /home/plain/conf [listener] 0 of 10-100 startups"
	if !p.acceptsConnections() || Proc.IsOwnSSHD(p) {
		t.Errorf("%+v is taken for this machine's sshd", p)
	}
}
