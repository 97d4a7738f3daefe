package machines

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"rolekey/tests/harness/advice"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/waittest"
)

// Machine is one Debian system.
type Machine struct {
	Name string // node1

	set    *Set
	host   int // the process that holds all machines
	leader int // the machine's first process, as seen there
	news   *net.UnixConn
	boots  chan int
}

func newMachine(t testing.TB, dir, name string) *Machine {
	t.Helper()
	m := &Machine{Name: name, news: listen(t, dir, name), boots: make(chan int, 1)}
	go readBoots(m.news, m.boots)
	return m
}

// Run runs a shell command as root, with input as its standard input. An exit code other than 0
// is not an error.
func (m *Machine) Run(ctx context.Context, command string, input ...string) (lab.Result, error) {
	cmd := exec.CommandContext(ctx, "nsenter", "-t", strconv.Itoa(m.host), "-m", "-n", "-p", "nsenter", "-t", strconv.Itoa(m.leader), "-a",
		"env", "-i", "HOME=/root", "USER=root", "LOGNAME=root", "SHELL=/bin/bash", "LANG=C.UTF-8", "TERM=dumb",
		"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "bash", "-c", "cd; "+command)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = 5 * time.Second // services that it started may keep its output open
	cmd.Stdin = strings.NewReader(strings.Join(input, ""))
	var out, problems bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &problems
	err := cmd.Run()
	if ended := (*exec.ExitError)(nil); errors.As(err, &ended) && ctx.Err() == nil {
		err = nil
	}
	if err == nil {
		err = advice.CheckOutput(out.String() + problems.String())
	}
	return lab.Result{Stdout: out.String(), Stderr: problems.String(), Code: cmd.ProcessState.ExitCode()}, err
}

// Must runs a command that has to succeed, and returns what it printed on standard output.
func (m *Machine) Must(t testing.TB, command string, input ...string) string {
	t.Helper()
	return Runner{Limit: limit}.WantExit(t, 0, m, command, input...)
}

// Await repeats a command until it succeeds, and returns what it printed then.
func (m *Machine) Await(t testing.TB, command string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	var out string
	_, err := waittest.Wait{Limit: limit, Every: 100 * time.Millisecond}.Poll(ctx, func() error {
		r, err := m.Run(ctx, command)
		if out = r.Stdout; err == nil && r.Code != 0 {
			err = fmt.Errorf("exit code %d\n%s%s", r.Code, r.Stdout, r.Stderr)
		}
		return err
	})
	if err != nil {
		t.Fatalf("%s# %s\nnever succeeds: %v", m.Name, command, err)
	}
	return out
}

// Write writes a file, and makes its folder if that is missing.
func (m *Machine) Write(t testing.TB, path, text string, mode uint32) {
	t.Helper()
	m.Must(t, fmt.Sprintf("install -D -m %o /dev/stdin %q", mode, path), text)
}

// ReplaceRootLogin moves root's SSH keys to a new account with sudo, and forbids root's login.
func (m *Machine) ReplaceRootLogin(t testing.TB, account string) {
	t.Helper()
	m.Must(t, "set -e; a="+account+`
		useradd -m -s /bin/bash $a
		mv /root/.ssh /home/$a
		chown -R $a: /home/$a
		echo "$a ALL=(ALL) NOPASSWD: ALL" >/etc/sudoers.d/$a
		echo PermitRootLogin no >/etc/ssh/sshd_config.d/00-no-root.conf
		systemctl restart ssh`)
}

// Reboot restarts the machine, and waits until it has started all its services.
func (m *Machine) Reboot(t testing.TB) {
	t.Helper()
	m.Must(t, "systemctl reboot")
	m.started(t)
}

// Journal returns the newest lines of Rolekey's daemons, and the units that failed.
func (m *Machine) Journal() string {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	r, err := m.Run(ctx, "systemctl --failed --no-legend; journalctl --no-pager -o short-precise -n 60 -u 'rolekey-*'")
	if err != nil {
		return err.Error()
	}
	return r.Stdout + r.Stderr
}
