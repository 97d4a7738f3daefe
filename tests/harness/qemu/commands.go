package qemu

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/internal/safetext"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/waittest"
)

// connect logs in as soon as sshd allows it.
func (m *Machine) connect(t testing.TB, address string) {
	t.Helper()
	config := m.readLogin(t)
	timeout := time.AfterFunc(limit, m.qemu.kill) // which also ends a handshake that hangs
	defer timeout.Stop()
	waittest.Wait{Limit: limit, Every: time.Second}.Until(t, "a login", func() (err error) {
		if m.client, err = ssh.Dial("tcp", address, config); err != nil && m.qemu.hasEnded() {
			t.Fatalf("the machine does not boot: %v\nqemu: %s", err, &m.qemu.out)
		}
		return err
	})
}

func (m *Machine) readLogin(t testing.TB) *ssh.ClientConfig {
	t.Helper()
	private, err := os.ReadFile(filepath.Join(m.image, "key"))
	must(t, err)
	signer, err := ssh.ParsePrivateKey(private)
	must(t, err)
	public, err := os.ReadFile(filepath.Join(m.image, "host.pub"))
	must(t, err)
	host, _, _, _, err := ssh.ParseAuthorizedKey(public)
	must(t, err)
	return &ssh.ClientConfig{
		User: "tester", Auth: []ssh.AuthMethod{ssh.PublicKeys(signer)},
		HostKeyCallback: ssh.FixedHostKey(host), HostKeyAlgorithms: []string{host.Type()},
	}
}

// Run runs a shell command as root, with input as its standard input. An exit code other than 0
// is not an error.
func (m *Machine) Run(ctx context.Context, command string, input ...string) (lab.Result, error) {
	if m.client == nil {
		return lab.Result{}, errors.New("the machine has not booted")
	}
	session, err := m.client.NewSession()
	if err != nil {
		return lab.Result{}, err
	}
	defer session.Close()
	defer context.AfterFunc(ctx, func() { session.Close() })()
	var out, problems bytes.Buffer
	session.Stdin, session.Stdout, session.Stderr = strings.NewReader(strings.Join(input, "")), &out, &problems
	err = session.Run("exec sudo -H LANG=C.UTF-8 bash -c " + safetext.QuoteWordAlways("cd; "+command))
	r := lab.Result{Stdout: out.String(), Stderr: problems.String()}
	if ended, ok := errors.AsType[*ssh.ExitError](err); ok {
		r.Code, err = ended.ExitStatus(), nil
	}
	return r, errors.Join(err, ctx.Err())
}

// Try runs a command that may fail.
func (m *Machine) Try(t testing.TB, command string, input ...string) lab.Result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	r, err := m.Run(ctx, command, input...)
	if err != nil {
		t.Fatalf("# %s\n%v\n%s%s", command, err, r.Stdout, r.Stderr)
	}
	return r
}

// Must runs a command that has to succeed, and returns what it printed on standard output.
func (m *Machine) Must(t testing.TB, command string, input ...string) string {
	t.Helper()
	r := m.Try(t, command, input...)
	if r.Code != 0 {
		t.Fatalf("# %s\nexit code %d\n%s%s", command, r.Code, r.Stdout, r.Stderr)
	}
	return r.Stdout
}

// awaitScript repeats the command in $1 for five minutes, and passes on the result of the last attempt.
const awaitScript = `d=$(mktemp -d); trap 'rm -r "$d"' EXIT
	while bash -c "$1" >"$d/out" 2>"$d/err"; code=$?; ((code != 0 && SECONDS < 300)); do sleep 2; done
	cat "$d/out"; cat "$d/err" >&2; exit $code`

// Await repeats a command until it succeeds, and returns what it printed then. The loop runs in the
// machine, so that it has the same clock as the daemons. On a busy host, a login for each attempt
// would slow that clock to an eighth of the host's.
func (m *Machine) Await(t testing.TB, command string) string {
	t.Helper()
	return m.Must(t, "set -- "+safetext.QuoteWordAlways(command)+"\n"+awaitScript)
}

// Write writes a file, and makes its folder if that is missing.
func (m *Machine) Write(t testing.TB, path, text string, mode uint32) {
	t.Helper()
	m.Must(t, fmt.Sprintf("install -D -m %o /dev/stdin %q", mode, path), text)
}

// Copy copies a file of the host to the machine, with its mode.
func (m *Machine) Copy(t testing.TB, from, to string) {
	t.Helper()
	content, err := os.ReadFile(from)
	must(t, err)
	info, err := os.Stat(from)
	must(t, err)
	m.Write(t, to, string(content), uint32(info.Mode().Perm()))
}

// Install copies a package to the machine, as /root/rolekey.deb, and installs it. It returns what
// that printed.
func (m *Machine) Install(t testing.TB, deb string) string {
	t.Helper()
	m.Copy(t, deb, "/root/rolekey.deb")
	return m.Must(t, "dpkg -i rolekey.deb 2>&1")
}

// Journal returns the newest lines of Rolekey's daemons, and the units that failed.
func (m *Machine) Journal() string {
	return m.readLog("systemctl --failed --no-legend; journalctl --no-pager -o short-precise -n 60 -u 'rolekey-*'")
}

// ReadDenials returns the newest denials of SELinux and AppArmor.
func (m *Machine) ReadDenials() string {
	return m.readLog("{ dmesg; cat /var/log/audit/audit.log; } | grep -i denied | tail -n 40")
}

// readLog also works while a test is being cleaned up.
func (m *Machine) readLog(command string) string {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	r, err := m.Run(ctx, command)
	if err != nil {
		return err.Error()
	}
	return r.Stdout + r.Stderr
}
