package lab

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// machineSpaces holds the clone flags for the namespaces that each node gets with IsolationNetns.
const machineSpaces = unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_NEWPID | unix.CLONE_NEWUTS | unix.CLONE_NEWIPC

// machine represents the namespaces of one node with IsolationNetns. They exist as long as their init
// process (see pid_namespaces(7)). When the cluster's supervisor exits, the kernel kills init and all
// other processes in the namespaces, and then removes the mounts and devices.
type machine struct {
	init       *process
	stdin      *os.File    // standard input of init; closing it makes init exit
	reportPipe *os.File    // pipe on which init reports the result of its setup
	forks      chan func() // functions to run on a thread inside the node's namespaces
}

// bootMachines creates the namespaces of all nodes at the same time.
func (h *holder) bootMachines() error {
	var wires strings.Builder
	for i, n := range h.nodes {
		m, err := h.startInit(n)
		if err != nil {
			return err
		}
		n.machine = m
		h.state.Nodes[i].Init, n.Init = m.init.pid, m.init.pid
		fmt.Fprintf(&wires, "link add veth%d type veth peer name eth0 netns %d\nlink set veth%d master %s up\n", i+1, m.init.pid, i+1, bridgeDevice)
	}
	if err := ipBatch(h.spawn, h.ip, nil, wires.String()); err != nil {
		return kindf(kindNoNamespaces, "connect the nodes: %v", err)
	}

	for _, n := range h.nodes {
		if err := json.NewEncoder(n.machine.stdin).Encode(h.machineSpec(n)); err != nil {
			return fmt.Errorf("set up %s: %w", n.Name, err)
		}
	}

	for _, n := range h.nodes {
		if err := n.machine.awaitSetup(n.Name); err != nil {
			return err
		}
	}
	return nil
}

func (h *holder) machineSpec(n *node) machineSpec {
	return machineSpec{
		Node: n.Node, Nodes: h.state.Nodes, Dir: h.spec.Dir, Bin: h.spec.Bin, IP: h.ip,
		Tools: h.tools, Accounts: *h.accounts, PAM: h.pam,
	}
}

// startInit starts the init process of a node in new namespaces. The process then waits for a
// machineSpec on its standard input.
func (h *holder) startInit(n *node) (*machine, error) {
	exe, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find own program: %w", err)
	}

	stdin, ours, err := os.Pipe()
	if err != nil {
		return nil, fmt.Errorf("make pipe: %w", err)
	}
	defer stdin.Close()
	said, report, err := os.Pipe()
	if err != nil {
		ours.Close()
		return nil, fmt.Errorf("make pipe: %w", err)
	}
	defer report.Close()

	p, err := h.spawn.start(command{
		path: exe, argv: []string{"devcluster-init", n.Name}, env: append(os.Environ(), initEnv+"=1"), dir: "/",
		files: []*os.File{stdin, os.Stdout, os.Stderr, report}, spaces: machineSpaces,
	})
	if err != nil {
		ours.Close()
		said.Close()
		if refusedByKernel(err) {
			err = kindf(kindNoNamespaces, "create namespaces of %s: %v", n.Name, err)
		}
		return nil, err
	}
	return &machine{init: p, stdin: ours, reportPipe: said, forks: make(chan func())}, nil
}

// awaitSetup waits for the node's init process to finish its setup, and then starts the thread that forks
// processes inside the node's namespaces.
func (m *machine) awaitSetup(name string) error {
	defer m.reportPipe.Close()
	var r reply
	if err := json.NewDecoder(m.reportPipe).Decode(&r); err != nil {
		return fmt.Errorf("set up %s: no report: %w", name, err)
	}
	if r.Error != nil {
		r.Error.Text = "set up " + name + ": " + r.Error.Text
		return r.Error
	}

	entered := make(chan error)
	go m.forkLoop(entered)
	if err := <-entered; err != nil {
		return fmt.Errorf("enter namespaces of %s: %w", name, err)
	}
	return nil
}

// forkLoop moves a locked thread into the node's namespaces, reports the result on the given channel,
// and then runs the functions from m.forks on that thread until the process exits.
func (m *machine) forkLoop(entered chan<- error) {
	runtime.LockOSThread()
	err := m.enter()
	entered <- err
	if err != nil {
		return // the goroutine is still locked, so its thread exits too
	}
	for fork := range m.forks {
		fork()
	}
}

// enter moves the calling thread into the node's namespaces. The pid namespace is an exception: it
// applies only to children that the thread forks afterwards.
func (m *machine) enter() error {
	fd, err := unix.PidfdOpen(m.init.pid, 0)
	if err != nil {
		return fmt.Errorf("open process: %w", err)
	}
	defer unix.Close(fd)

	// Unshare the file system attributes first: a thread that shares its working directory with other
	// threads cannot enter another mount namespace.
	if err := unix.Unshare(unix.CLONE_FS); err != nil {
		return fmt.Errorf("unshare: %w", err)
	}
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, timerSlack, 0, 0, 0); err != nil {
		return fmt.Errorf("set timer slack: %w", err)
	}

	return os.NewSyscallError("setns", unix.Setns(fd, machineSpaces))
}

// orphans returns the processes of a node that have lost their parents: SSH sessions whose
// sshd was killed, and daemons that have detached themselves.
func (m *machine) orphans() []procID {
	if m == nil || m.init.ended() {
		return nil
	}
	return descendants(m.init.pid)
}

// lookUp resolves c.argv[0] and stores the program's path in c.path. It must run on the thread that
// will start the command, so that it sees the same mounts.
func lookUp(c *command) (err error) {
	if c.in != nil {
		if st, err := os.Stat(c.dir); err != nil || !st.IsDir() {
			c.dir = "/root" // the caller's working directory does not exist on the node
		}
	}
	c.path, err = lookPath(c.argv[0], c.dir, c.env)
	return err
}

// machineEnv returns env with PATH, HOME and the user name set as in a root shell on a node with
// IsolationNetns.
func machineEnv(env []string) []string {
	path := defaultPath
	if p := getenv(env, "PATH"); p != "" {
		path += ":" + p
	}
	return append(without(env, "PATH", "HOME", "USER", "LOGNAME", "TMPDIR", "XDG_RUNTIME_DIR", "ROLEKEY_DEVCLUSTER"),
		"PATH="+path, "HOME=/root", "USER=root", "LOGNAME=root")
}

// machineCommand returns the command that starts the named daemon on a node with IsolationNetns. As in
// a real installation, the daemon uses the standard paths, and masterd does not run as root.
func (h *holder) machineCommand(n *node, name string) command {
	c := command{in: n.machine, env: machineEnv(os.Environ()), dir: "/"}
	switch name {
	case SSHD:
		c.path = systemSSHD
		c.argv = []string{c.path, "-D", "-e"} // run in the foreground and log to stderr
	case Masterd:
		c.cred = &syscall.Credential{Uid: uint32(h.accounts.UID), Gid: uint32(h.accounts.GID)}
		fallthrough
	default:
		c.path = filepath.Join("/usr/sbin", name)
		c.argv = []string{c.path}
	}
	return c
}

// refusedByKernel reports whether err means that the kernel does not allow the namespaces
// or mounts that isolation needs.
func refusedByKernel(err error) bool {
	for _, e := range []error{syscall.EPERM, syscall.ENOSYS, syscall.ENOSPC, syscall.EUSERS, syscall.ENODEV, syscall.EOPNOTSUPP} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}
