package lab

import (
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// spawner starts and reaps the children of the cluster's supervisor process. As a subreaper it also
// reaps orphaned descendants. It calls wait4(-1), so nothing else in the process may wait for a child.
type spawner struct {
	// mu is held while forking, reaping and signaling. A child's pid cannot be reused while mu is held,
	// so a signal reaches the right process.
	mu    sync.Mutex
	alive map[int]*process

	forks chan func() // functions to run on forkLoop's thread, which has no ambient capabilities
}

// process is a child process started by a spawner. status is valid once done is closed.
type process struct {
	pid    int
	done   chan struct{}
	status syscall.WaitStatus
}

// command describes a process to start.
type command struct {
	path       string
	argv, env  []string
	dir        string
	files      []*os.File // stdin, stdout, stderr
	privileged bool       // if true, the command inherits this process's capabilities

	in      *machine             // node in whose namespaces to run; nil for this process's namespaces
	cred    *syscall.Credential  // user to run as; nil for the current user
	spaces  uintptr              // clone(2) flags for the namespaces to create
	prepare func(*command) error // if not nil, called before the fork, in the command's namespaces
}

// newSpawner makes this process a subreaper and returns a spawner. Its two goroutines, one to fork and
// one to reap, run until the process exits.
func newSpawner() (*spawner, error) {
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return nil, fmt.Errorf("become subreaper: %w", err)
	}

	s := &spawner{alive: map[int]*process{}, forks: make(chan func())}
	childEnded := make(chan os.Signal, 1)
	signal.Notify(childEnded, syscall.SIGCHLD)

	ready := make(chan error)
	go s.forkLoop(ready)
	if err := <-ready; err != nil {
		return nil, err
	}

	go func() {
		for range childEnded {
			s.reap()
		}
	}()
	return s, nil
}

// timerSlack is the timer slack in nanoseconds that the daemons' systemd units set.
const timerSlack = 1_000_000

// forkLoop runs the functions from s.forks on a locked thread that never exits, because
// PR_SET_PDEATHSIG fires when the forking thread exits. It drops the ambient capabilities on this
// thread only, so that the daemons do not inherit them.
func (s *spawner) forkLoop(ready chan<- error) {
	runtime.LockOSThread()
	err := unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0)
	if err != nil {
		err = fmt.Errorf("drop ambient capabilities: %w", err)
	}
	if err == nil {
		if err = unix.Prctl(unix.PR_SET_TIMERSLACK, timerSlack, 0, 0, 0); err != nil {
			err = fmt.Errorf("set timer slack: %w", err)
		}
	}
	ready <- err

	for fork := range s.forks {
		fork()
	}
}

// start forks, and executes c in a new session.
func (s *spawner) start(c command) (*process, error) {
	if c.privileged {
		return s.fork(c, 0)
	}

	forks, pdeathsig := s.forks, syscall.SIGKILL
	if c.in != nil {
		// Set no parent-death signal for a process on a node. The node's init process has such a
		// signal, and the exit of init kills everything in the pid namespace. With the signal set, Go
		// would kill the child at once: the parent has no pid in that namespace, so the parent appears
		// to have exited.
		forks, pdeathsig = c.in.forks, 0
	}

	var p *process
	var err error
	done := make(chan struct{})
	forks <- func() {
		defer close(done)
		if c.prepare != nil {
			if err = c.prepare(&c); err != nil {
				return
			}
		}
		p, err = s.fork(c, pdeathsig)
	}
	<-done
	return p, err
}

func (s *spawner) fork(c command, pdeathsig syscall.Signal) (*process, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	fds := make([]uintptr, len(c.files))
	for i, f := range c.files {
		fds[i] = f.Fd()
	}
	pid, err := syscall.ForkExec(c.path, c.argv, &syscall.ProcAttr{
		Dir:   c.dir,
		Env:   c.env,
		Files: fds,
		Sys:   &syscall.SysProcAttr{Setsid: true, Pdeathsig: pdeathsig, Credential: c.cred, Cloneflags: c.spaces},
	})
	if err != nil && c.in != nil && c.in.init.ended() {
		return nil, fmt.Errorf("start %s: the node's first process and its namespaces have ended", c.path)
	}
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", c.path, err)
	}

	p := &process{pid: pid, done: make(chan struct{})}
	s.alive[pid] = p
	return p, nil
}

// reap collects the exit status of all children that have exited, without blocking.
func (s *spawner) reap() {
	s.mu.Lock()
	defer s.mu.Unlock()

	for {
		var st syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &st, syscall.WNOHANG, nil)
		if errors.Is(err, syscall.EINTR) {
			continue
		}
		if err != nil || pid <= 0 {
			return
		}

		if p := s.alive[pid]; p != nil {
			delete(s.alive, pid)
			p.status = st
			close(p.done)
		}
	}
}

// signal sends sig to p or, if group is true, to the process group that p leads. It returns
// os.ErrProcessDone if p has exited.
func (s *spawner) signal(p *process, sig syscall.Signal, group bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.alive[p.pid] != p {
		return os.ErrProcessDone
	}

	pid := p.pid
	if group {
		pid = -pid
	}
	if err := syscall.Kill(pid, sig); err != nil {
		return fmt.Errorf("signal process %d: %w", p.pid, err)
	}
	return nil
}

// ended reports whether the process has ended.
func (p *process) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// code returns the exit code of the process or, as in a shell, 128+N if signal N killed it.
func (p *process) code() int {
	if p.status.Signaled() {
		return 128 + int(p.status.Signal())
	}
	return p.status.ExitStatus()
}

// String describes how the process ended.
func (p *process) String() string {
	if !p.ended() {
		return fmt.Sprintf("process %d", p.pid)
	}
	if p.status.Signaled() {
		return fmt.Sprintf("killed by %s", unix.SignalName(p.status.Signal()))
	}
	return fmt.Sprintf("exit code %d", p.status.ExitStatus())
}
