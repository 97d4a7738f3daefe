package client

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

	// unattendedLoginLimit is the timeout for a --via login without a terminal, where nobody could interrupt
	// a login that hangs. It leaves time to approve the login on another device.
	unattendedLoginLimit = 10 * time.Minute
)

// greetingLimit is the timeout for the login and the greeting. It matches the time that sshd allows for
// a login. With --via, the timeout starts only after the login. Tests shorten it.
var greetingLimit = 2 * time.Minute

// fixedOptions are passed to ssh before all other options, so that no ssh configuration can override
// them. They turn off all forwarding and connection sharing, and make ssh pass the data through
// unchanged.
var fixedOptions = []string{
	"-a", "-x", "-k", "-T", "-e", "none", "-o", "ClearAllForwardings=yes", "-o", "Tunnel=no", "-o", "PermitLocalCommand=no",
	"-o", "RemoteCommand=none", "-o", "ControlPath=none",
}

// session is a running ssh process. The embedded Conn is connected to its standard input and output.
type session struct {
	net.Conn
	ssh        *exec.Cmd
	stderrTail tailBuffer
	prompts    *Prompts // nil unless the login is a person's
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
	s.ssh = exec.CommandContext(ctx, "ssh", slices.Concat(fixedOptions, chooseOptions(ctx, to), to.route, []string{command})...)
	s.ssh.Stdin = theirs
	s.ssh.Stdout = theirs
	s.ssh.Stderr = &s.stderrTail
	s.ssh.WaitDelay = exitLimit
	s.ssh.Cancel = func() error { return s.ssh.Process.Signal(syscall.SIGTERM) }

	if to.isPersonal {
		if s.prompts, err = AllowPrompts(s.ssh); err != nil {
			s.stop()
			return nil, errors.Join(err, ours.Close())
		}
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

// chooseOptions returns ssh's options for the timeouts and messages of a login.
func chooseOptions(ctx context.Context, to login) []string {
	// ssh applies ServerAliveInterval times ServerAliveCountMax to the authentication, too. With the
	// large count, ssh only notices a connection that was reset, and watchedConn notices a silent one.
	aliveCount := 3
	if to.isPersonal {
		aliveCount = 100_000
	}

	// Before OpenSSH 10.3, the instructions for a second factor are log messages of the level INFO.
	level := "ERROR"
	if to.isPersonal && !to.isBatch {
		level = "INFO"
	}
	options := []string{"-o", "ServerAliveInterval=5", "-o", fmt.Sprint("ServerAliveCountMax=", aliveCount), "-o", "LogLevel=" + level}

	// ssh counts the whole login to a jump host, with its prompts, as part of connecting.
	if !to.mayPrompt || !usesProxy(readSSHConfig(ctx, to.route...)) {
		options = append(options, "-o", fmt.Sprintf("ConnectTimeout=%.0f", connectLimit.Seconds()))
	}
	if to.isBatch {
		options = append(options, "-o", "BatchMode=yes")
	}
	return options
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
	if to.isPersonal && !s.awaitLogin(to, remote) {
		return greeting{}, s.abandon(to, unattendedLoginLimit)
	}

	limit := time.AfterFunc(greetingLimit, s.stop)
	g, err := readGreeting(remote)
	hasTimedOut := !limit.Stop()

	switch {
	case hasTimedOut:
		return g, s.abandon(to, greetingLimit)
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

// awaitLogin waits until ssh has no more questions, which the first byte from the node shows, or until
// ssh has ended. It returns false after unattendedLoginLimit.
func (s *session) awaitLogin(to login, remote *bufio.Reader) bool {
	if !to.mayPrompt {
		// These calls fail only on a closed connection, which readGreeting notices.
		_ = s.SetReadDeadline(time.Now().Add(unattendedLoginLimit))
		defer func() { _ = s.SetReadDeadline(time.Time{}) }()
	}

	_, err := remote.Peek(1)
	s.prompts.endLogin()
	return !errors.Is(err, os.ErrDeadlineExceeded)
}

// abandon closes the session, and returns the error for a host that has not answered within limit.
func (s *session) abandon(to login, limit time.Duration) error {
	_ = s.Close()
	said := strings.TrimSpace(s.stderrTail.format() + "\nno answer within " + limit.String())
	return explainFailure(to, sshKilled, said)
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
