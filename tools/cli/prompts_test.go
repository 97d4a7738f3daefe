package cli

import (
	"crypto/ed25519"
	"encoding/pem"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"rolekey/noded/sshdtest"
	"rolekey/sshkeys"
	"rolekey/tests/harness/suite"
	"rolekey/tools/client"
	"rolekey/tools/console/termtest"
)

// asGntNode is the first argument with which the test program acts as gnt-node.
const asGntNode = "as-gnt-node"

func init() {
	if len(os.Args) > 1 && os.Args[1] == asGntNode {
		client.UnavailableLimit = 200 * time.Millisecond
		os.Exit(Start(Node, os.Args[2:], nil))
	}
}

const (
	waitingLine = "Waiting for the master daemon: "
	// typingTime is longer than the second after which a command shows waitingLine.
	typingTime = 1500 * time.Millisecond
)

// startOnTerminal runs gnt-node on the workstation, in a process that has a terminal of its own.
func (s *site) startOnTerminal(t *testing.T, args ...string) *termtest.Program {
	self, err := os.Executable()
	s.check(err)
	cmd := exec.Command(self, append([]string{asGntNode}, args...)...)
	cmd.Env = append(os.Environ(), "ROLEKEY_ROOT="+s.at.Root, "SSH_ASKPASS_REQUIRE=never")
	return termtest.Start(t, cmd)
}

// holdFirstWrite makes the master answer the first change only after release has been called. It then
// calls before, which may abort the request.
func (s *site) holdFirstWrite(before func()) (release func()) {
	released := make(chan struct{})
	s.override = func(n int32, _ http.ResponseWriter, _ *http.Request) bool {
		if n == 1 {
			<-released
			before()
		}
		return false
	}

	release = sync.OnceFunc(func() { close(released) })
	s.t.Cleanup(release)
	return release
}

// answerPrompt waits for a prompt that ends in the given text. It answers after a pause in which nothing
// may be printed.
func answerPrompt(p *termtest.Program, prompt, answer string) {
	p.Await(prompt)
	p.WantSilence(typingTime)
	p.Enter(answer)
}

// useRealSSH replaces the site's fake ssh with the real one, which reaches node1 through a real sshd.
// The host "unknown" has an unknown host key, "nokey" gets no key, and "behind" needs a jump host. The
// passphrase of the user's key is "open". useRealSSH returns the account to which the user may log in.
func (s *site) useRealSSH(t *testing.T) (account string) {
	s.check(os.Remove(filepath.Join(s.dir, "ssh")))
	suite.RequirePrograms(t, "ssh")
	program, err := exec.LookPath("ssh")
	s.check(err)

	// sshd has its own /tmp, so it reaches the test's files through /proc.
	relay := fmt.Sprintf("ForceCommand ROLEKEY_ROOT=/proc/%d/root%s exec /proc/%[1]d/exe %[3]s", os.Getpid(), s.nodes[1].at.Root, RelayCommand)
	sshd := sshdtest.Start(t, "127.0.0.1", relay)

	public, private, err := ed25519.GenerateKey(nil)
	s.check(err)
	key, err := ssh.NewPublicKey(public)
	s.check(err)
	sshd.LetIn(sshkeys.KeyOf(key))
	locked, err := ssh.MarshalPrivateKeyWithPassphrase(private, "", []byte("open"))
	s.check(err)
	s.check(os.WriteFile(filepath.Join(s.dir, "id"), pem.EncodeToMemory(locked), 0o600))

	config := fmt.Sprintf(`Host unknown
	StrictHostKeyChecking ask
Host nokey
	PubkeyAuthentication no
	NumberOfPasswordPrompts 1
Host behind
	ProxyJump jump
Host *
	HostName 127.0.0.1
	Port %d
	IdentityFile %s/id
	IdentityAgent none
	LogLevel ERROR
	UserKnownHostsFile %[2]s/%%n.known
	GlobalKnownHostsFile none
	StrictHostKeyChecking accept-new
`, sshd.Addr.Port(), s.dir)
	s.check(os.WriteFile(filepath.Join(s.dir, "config"), []byte(config), 0o600))
	// At a higher log level, the note about a new host key could appear after a prompt.
	s.writeProgram("ssh", fmt.Sprintf(`exec %s -F %s/config -o LogLevel=ERROR "$@"`, program, s.dir))
	return sshd.Account
}

func TestViaLeavesTheTerminalToSSH(t *testing.T) {
	s := newSite(t)
	account := s.useRealSSH(t)
	release := s.holdFirstWrite(func() {})

	t.Run("host key, passphrase and a slow master", func(t *testing.T) {
		t.Parallel()
		p := s.startOnTerminal(t, "modify", "-D", "yes", "node3", "--via", account+"@unknown")
		answerPrompt(p, "[fingerprint])? ", "yes")
		answerPrompt(p, "/id': ", "open")
		p.Await(waitingLine)
		release()
		p.WantExit(ExitOK)
	})

	t.Run("password", func(t *testing.T) {
		suite.RequirePrivilege(t, suite.RootNamespaces)
		t.Parallel()
		p := s.startOnTerminal(t, "list", "--via", "root@nokey")
		answerPrompt(p, "password: ", "secret")
		p.Await("node3.lab.test")
		p.WantExit(ExitOK)
	})

	t.Run("wrong account", func(t *testing.T) {
		t.Parallel()
		p := s.startOnTerminal(t, "list", "--via", "nosuchuser@nokey")
		answerPrompt(p, "password: ", "secret")
		p.Await("Permission denied")
		p.WantExit(ExitFailed)
	})

	t.Run("jump host", func(t *testing.T) {
		suite.Require(t, suite.Slow)
		t.Parallel()
		p := s.startOnTerminal(t, "list", "--via", account+"@behind")
		p.Await("/id': ")
		p.WantSilence(11 * time.Second) // longer than ssh may take to connect without a jump host
		p.Enter("open")
		answerPrompt(p, "/id': ", "open")
		p.WantExit(ExitOK)
	})
}

// TestViaPromptsAfterFailover: the master dies while the command shows that it waits. For the next one,
// a stand-in for ssh wants a security key to be touched, and asks for its PIN.
func TestViaPromptsAfterFailover(t *testing.T) {
	s := newSite(t)
	s.replaceLogin(2, `test -t 2 && printf '\rTouch the key\r\n' >&2; read -r _ </dev/tty; printf 'PIN: ' >/dev/tty; read -r _ </dev/tty`)
	release := s.holdFirstWrite(func() {
		s.master.Store(2)
		s.check(os.Remove(filepath.Join(s.dir, "node1.lab.test")))
		panic(http.ErrAbortHandler)
	})

	p := s.startOnTerminal(t, "modify", "-D", "yes", "node3", "--via", "gone,node1.lab.test")
	p.Await(waitingLine)
	release()

	answerPrompt(p, "Touch the key\r\n", "")
	answerPrompt(p, "PIN: ", "1234")
	if got, want := strings.Join(p.RenderScreen(), "|"), "Touch the key||PIN:"; !strings.HasSuffix(got, want) || strings.Contains(got, waitingLine) {
		t.Errorf("got the screen %q, want it to end in %q, without the waiting line", got, want)
	}
	p.WantExit(ExitOK)
}

// TestViaPromptsOnceForConcurrentRequests: gnt-node info asks for several nodes at a time, and
// retries because they do not answer.
func TestViaPromptsOnceForConcurrentRequests(t *testing.T) {
	s := newSite(t)
	s.replaceLogin(1, `printf 'Password: ' >/dev/tty; read -r _ </dev/tty`)
	p := s.startOnTerminal(t, "info", "--via", "node1.lab.test")
	p.Await("Password: ")
	p.Enter("secret")
	p.WantExit(ExitOK)
	if got := s.readLogins(); strings.Count(got, "\n") != 1 {
		t.Errorf("got the logins\n%swant one", got)
	}
}

func TestCompletionAsksNoPassword(t *testing.T) {
	s := newSite(t)
	s.run(Node, "__complete", "info", "--via", "node1.lab.test", "")
	if got := s.readLogins(); !strings.Contains(got, "BatchMode=yes") {
		t.Errorf("got the logins %q, want one in batch mode", got)
	}
}
