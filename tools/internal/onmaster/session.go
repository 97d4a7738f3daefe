package onmaster

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

const (
	connectLimit = 10 * time.Second // how long a host's sshd may take to answer
	exitLimit    = 2 * time.Second  // how long ssh may take to exit after closing its output
	maxStderr    = 4 << 10          // maximum number of bytes kept from ssh's standard error

	// proxyLimit replaces connectLimit if a jump host may prompt the user. ssh counts the whole login to
	// the jump host as part of connecting.
	proxyLimit = time.Minute
)

// greetingLimit is the timeout for the login and the greeting. It matches the time that sshd allows for
// a login. If ssh may prompt the user, the timeout starts only after the login. Tests shorten it.
var greetingLimit = 2 * time.Minute

// fixedOptions are passed to ssh before all other options, so that no ssh configuration can override
// them. They turn off all forwarding and connection sharing, and make ssh pass the data through
// unchanged.
var fixedOptions = []string{
	"-a", "-x", "-k", "-T", "-e", "none", "-o", "ClearAllForwardings=yes", "-o", "Tunnel=no", "-o", "PermitLocalCommand=no",
	"-o", "RemoteCommand=none", "-o", "ControlPath=none", "-o", "LogLevel=ERROR",
	"-o", "ServerAliveInterval=5", "-o", "ServerAliveCountMax=3",
}

// session is a running ssh process. The embedded Conn is connected to its standard input and output.
type session struct {
	net.Conn
	ssh        *exec.Cmd
	stderrTail tailBuffer
	prompts    *Prompts // nil if ssh cannot prompt the user
	stop       context.CancelFunc
	wait       func() error
}

// startSession starts ssh to run command on a remote host.
func startSession(ctx context.Context, to login, command string) (*session, error) {
	ours, theirs, err := makeSocketPair()
	if err != nil {
		return nil, fmt.Errorf("connect to ssh: %w", err)
	}
	defer theirs.Close()

	s := &session{Conn: ours}
	ctx, s.stop = context.WithCancel(ctx)
	timeout := []string{"-o", fmt.Sprintf("ConnectTimeout=%.0f", chooseConnectLimit(ctx, to).Seconds())}
	s.ssh = exec.CommandContext(ctx, "ssh", slices.Concat(fixedOptions, timeout, to.route, []string{command})...)
	s.ssh.Stdin = theirs
	s.ssh.Stdout = theirs
	s.ssh.Stderr = &s.stderrTail
	s.ssh.WaitDelay = exitLimit
	s.ssh.Cancel = func() error { return s.ssh.Process.Signal(syscall.SIGTERM) }

	if to.mayPrompt {
		s.prompts = AllowPrompts(s.ssh)
	}
	s.wait = sync.OnceValue(func() error {
		defer s.prompts.Close()
		return s.ssh.Wait()
	})

	if err := s.ssh.Start(); err != nil {
		s.stop()
		s.prompts.Close()
		return nil, errors.Join(fmt.Errorf("run ssh: %w", err), ours.Close())
	}
	return s, nil
}

// chooseConnectLimit returns the value of ssh's ConnectTimeout for a login.
func chooseConnectLimit(ctx context.Context, to login) time.Duration {
	if to.mayPrompt && usesProxy(readSSHConfig(ctx, to.route...)) {
		return proxyLimit
	}
	return connectLimit
}

func makeSocketPair() (net.Conn, *os.File, error) {
	// macOS has no SOCK_CLOEXEC. Hold ForkLock so that no child process inherits the sockets before
	// they are marked close-on-exec.
	syscall.ForkLock.RLock()
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fds[0])
		syscall.CloseOnExec(fds[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, nil, err
	}

	first, second := os.NewFile(uintptr(fds[0]), "ssh"), os.NewFile(uintptr(fds[1]), "ssh")
	defer first.Close()
	c, err := net.FileConn(first)
	if err != nil {
		return nil, nil, errors.Join(err, second.Close())
	}
	return c, second, nil
}

// Close closes the connection and ends ssh.
func (s *session) Close() error {
	err := s.Conn.Close()
	s.stop()
	_ = s.wait() // ssh was just terminated, so its exit status is irrelevant
	return err
}

// awaitGreeting waits for the line with which the remote node identifies itself. If that line does not
// arrive, it closes the session and returns an error that explains why.
func (s *session) awaitGreeting(to login) (greeting, error) {
	remote := bufio.NewReader(s)
	if s.prompts != nil {
		// The first byte from the node shows that ssh has no more questions. If ssh ends instead,
		// readGreeting notices that, too.
		_, _ = remote.Peek(1)
		s.prompts.endLogin()
	}

	limit := time.AfterFunc(greetingLimit, s.stop)
	g, err := readGreeting(remote)
	hasTimedOut := !limit.Stop()

	switch {
	case hasTimedOut:
		_ = s.Close()
		said := strings.TrimSpace(s.stderrTail.format() + "\nno answer within " + greetingLimit.String())
		return g, explainFailure(to, sshKilled, said)
	case errors.Is(err, io.EOF):
		defer s.Close()
		defer time.AfterFunc(exitLimit, s.stop).Stop()
		_ = s.wait() // the exit code is read from ProcessState below
		return g, explainFailure(to, s.ssh.ProcessState.ExitCode(), s.stderrTail.format())
	case err != nil:
		_ = s.Close()
		return g, fmt.Errorf("read what %s says about itself: %w", to.host, err)
	}
	return g, nil
}

// tailBuffer is an io.Writer that keeps only the last maxStderr bytes written to it.
type tailBuffer struct{ kept []byte }

// Write implements io.Writer.
func (b *tailBuffer) Write(p []byte) (int, error) {
	b.kept = append(b.kept, p...)
	b.kept = b.kept[max(0, len(b.kept)-maxStderr):]
	return len(p), nil
}

func (b *tailBuffer) format() string {
	return string(bytes.TrimSpace(bytes.ReplaceAll(b.kept, []byte("\r\n"), []byte("\n"))))
}
