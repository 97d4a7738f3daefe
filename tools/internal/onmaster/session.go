package onmaster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"time"
)

const (
	greetingLimit = 2 * time.Minute // as long as sshd lets a person log in
	exitLimit     = 2 * time.Second // for an ssh that has closed its output
	maxComplaint  = 4 << 10         // bytes that are kept of the standard error of ssh
)

// fixedOptions precede all others, so no configuration of ssh changes them: nothing is forwarded,
// no connection is shared, and the bytes pass unchanged.
var fixedOptions = []string{
	"-a", "-x", "-k", "-T", "-e", "none", "-o", "ClearAllForwardings=yes", "-o", "Tunnel=no", "-o", "PermitLocalCommand=no",
	"-o", "RemoteCommand=none", "-o", "ControlPath=none", "-o", "LogLevel=ERROR",
	"-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=5", "-o", "ServerAliveCountMax=3",
}

// session is a running ssh. Its standard input and output are the other end of the connection.
type session struct {
	net.Conn
	ssh       *exec.Cmd
	complaint tailBuffer
	stop      context.CancelFunc
	wait      func() error
}

// startSession starts ssh. route are its options and its destination.
func startSession(ctx context.Context, route []string, command string) (*session, error) {
	ours, theirs, err := makeSocketPair()
	if err != nil {
		return nil, fmt.Errorf("connect to ssh: %w", err)
	}
	defer theirs.Close()
	s := &session{Conn: ours}
	ctx, s.stop = context.WithCancel(ctx)
	s.ssh = exec.CommandContext(ctx, "ssh", slices.Concat(fixedOptions, route, []string{command})...)
	s.ssh.Stdin = theirs
	s.ssh.Stdout = theirs
	s.ssh.Stderr = &s.complaint
	s.ssh.WaitDelay = exitLimit
	s.ssh.Cancel = func() error { return s.ssh.Process.Signal(syscall.SIGTERM) }
	s.wait = sync.OnceValue(s.ssh.Wait)
	if err := s.ssh.Start(); err != nil {
		s.stop()
		return nil, errors.Join(fmt.Errorf("run ssh: %w", err), ours.Close())
	}
	return s, nil
}

func makeSocketPair() (net.Conn, *os.File, error) {
	// macOS has no SOCK_CLOEXEC. The lock keeps a child from inheriting the sockets before they are marked.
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
	_ = s.wait() // it was told to end
	return err
}

// awaitGreeting reads the greeting of a host. If there is none, it ends the session and says why.
func (s *session) awaitGreeting(to login) (greeting, error) {
	limit := time.AfterFunc(greetingLimit, s.stop)
	g, err := readGreeting(s)
	limit.Stop()
	switch {
	case errors.Is(err, io.EOF):
		defer s.Close()
		defer time.AfterFunc(exitLimit, s.stop).Stop()
		_ = s.wait() // ProcessState has the result
		return g, explainFailure(to, s.ssh.ProcessState.ExitCode(), s.complaint.format())
	case err != nil:
		_ = s.Close()
		return g, fmt.Errorf("read what %s says about itself: %w", to.host, err)
	}
	return g, nil
}

// tailBuffer keeps the end of an output.
type tailBuffer struct{ kept []byte }

// Write implements io.Writer.
func (b *tailBuffer) Write(p []byte) (int, error) {
	b.kept = append(b.kept, p...)
	b.kept = b.kept[max(0, len(b.kept)-maxComplaint):]
	return len(p), nil
}

func (b *tailBuffer) format() string {
	return string(bytes.TrimSpace(bytes.ReplaceAll(b.kept, []byte("\r\n"), []byte("\n"))))
}
