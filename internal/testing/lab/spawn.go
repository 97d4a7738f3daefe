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

// spawner starts the holder's children and reaps them. It also reaps orphans, which the
// kernel gives to a subreaper. It calls wait4(-1), so nothing else in the holder may wait
// for a child.
type spawner struct {
	// mu is held during fork and reap. While it is held, no pid is used again, so a signal
	// reaches the right process.
	mu    sync.Mutex
	alive map[int]*process

	forks chan func() // functions that run on the thread without capabilities
}

// process is one child. status is valid after done is closed.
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
	privileged bool       // keep the capabilities in the holder's namespaces

	in      *machine             // where it runs; nil: in the holder's namespaces
	cred    *syscall.Credential  // nil: the holder's own user
	spaces  uintptr              // new namespaces, by their flags of clone(2)
	prepare func(*command) error // runs before the command, in the same place
}

// newSpawner starts two goroutines, which run as long as the process.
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

// forkLoop forks on one thread that never ends, because PR_SET_PDEATHSIG takes effect when
// the forking thread ends. Only this thread drops the ambient capabilities, so that the
// daemons do not get them.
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
		// These processes end with the first process of their namespaces, which gets the signal.
		// Go checks whether the parent has ended already, and would kill them: in the
		// namespace, the parent has no process id.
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

// reap waits for all children that have ended.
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

// signal sends sig to the process, or with group to the process group that it leads. It
// returns os.ErrProcessDone if the process has ended.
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

// code returns the exit code as a shell shows it.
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
