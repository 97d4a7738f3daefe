package lab

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"rolekey/cluster"
)

// spec is the configuration that a new holder (the cluster's supervisor process) reads as JSON from
// standard input. Standard input then stays open, and EOF on it means that the process that called Up
// has exited.
type spec struct {
	Dir        string        `json:"dir"`
	Nodes      int           `json:"nodes"`
	Bin        string        `json:"bin"`
	Ports      cluster.Ports `json:"ports"`
	Machines   bool          `json:"machines"` // true for IsolationNetns
	Namespaces bool          `json:"namespaces"`
	Reason     string        `json:"reason"` // why Namespaces is false
	Purge      bool          `json:"purge"`  // remove the files in Dir when the process that called Up exits
	ReadyMS    int64         `json:"ready_ms"`
	Tools      *sshTools     `json:"tools"`
}

func (s spec) isolation() string {
	if s.Machines {
		return IsolationNetns
	}
	return IsolationLoopback
}

func (s spec) readyLimit() time.Duration { return time.Duration(s.ReadyMS) * time.Millisecond }

// holder is the supervisor process of one cluster. It starts the daemons and serves the requests of
// Cluster.
type holder struct {
	spec  spec
	user  *labUser
	tools *sshTools
	spawn *spawner
	cut   cutter // creates network partitions; nil if there are no namespaces
	lax   string // why sshd's StrictModes must be off; empty if it is on
	lock  *os.File

	// The following fields are used only with IsolationNetns.
	ip       string
	accounts *accounts
	usePAM   bool
	pam      string // PAM configuration for sshd, if the host has none

	listener *net.UnixListener
	group    sync.WaitGroup // goroutines that must finish before the process exits
	ctx      context.Context
	cancel   context.CancelFunc

	mu       sync.Mutex // guards state, detached and purge
	state    *State
	detached bool
	purge    bool

	cutMu   sync.Mutex // serializes changes to the routing rules
	blocked []string   // routing rules that block ports; guarded by cutMu
	nodes   []*node
}

// node is the supervisor's runtime state for one cluster node. mu serializes starting, stopping and
// signaling the node's daemons.
type node struct {
	Node
	machine *machine // the node's own namespaces; nil with IsolationLoopback
	mu      sync.Mutex
	daemons map[string]*daemon
}

// init locks the main goroutine to the main thread in the cluster's supervisor process, so that no
// other goroutine can move that thread into a node's namespaces. Other processes see the main thread's
// namespaces as those of the whole process.
func init() {
	if os.Getenv(holderEnv) != "" {
		runtime.LockOSThread()
	}
}

// holderMain is the main function of the cluster's supervisor process. It returns the exit code.
func holderMain() int {
	syscall.CloseOnExec(3)
	report := os.NewFile(3, "report")
	var s spec
	dec := json.NewDecoder(os.Stdin)
	if err := dec.Decode(&s); err != nil {
		fmt.Fprintln(os.Stderr, "read spec:", err)
		return 1
	}

	h, err := newHolder(s)
	if err != nil {
		killDescendants()                                             // leave no processes behind after a failed start
		_ = json.NewEncoder(report).Encode(reply{Error: toWire(err)}) // a write error cannot be reported anywhere
		return 1
	}

	go h.followCaller()
	if err := json.NewEncoder(report).Encode(reply{State: h.state}); err != nil {
		h.cancel()
	}
	report.Close()
	return h.run()
}

// newHolder sets up a cluster's namespaces, the directory tree of each node, and the control socket.
func newHolder(s spec) (*holder, error) {
	u, err := currentUser()
	if err != nil {
		return nil, err
	}

	h := &holder{spec: s, user: u, tools: s.Tools}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	if h.lock, err = lockDir(s.Dir); err != nil {
		return nil, err
	}

	if err := h.prepareIsolation(); err != nil {
		return nil, err
	}
	if h.spawn, err = newSpawner(); err != nil {
		return nil, err
	}
	if err := h.makeNodes(); err != nil {
		return nil, err
	}

	if h.listener, err = listenUnix(socketPath(s.Dir)); err != nil {
		return nil, err
	}
	return h, h.state.write()
}

// prepareIsolation prepares the network and the user accounts for the cluster's isolation mode. Without
// namespaces, it also checks whether the host's directory permissions allow sshd's StrictModes.
func (h *holder) prepareIsolation() (err error) {
	if h.spec.Machines {
		return h.prepareMachines()
	}
	if h.spec.Namespaces {
		if h.cut, err = setUpNamespaces(h.spec.Dir, h.user); err != nil {
			return err
		}
	} else {
		h.lax = strictModesRefuse(h.spec.Dir, h.user.home, h.user.uid)
		env, err := h.user.writeAccountsForSSHD(h.spec.Dir)
		if err != nil {
			return err
		}
		h.tools.SSHDEnv = append(h.tools.SSHDEnv, env...)
	}

	if h.tools.SSHD == "" {
		return nil
	}
	return h.user.preparePrivsep()
}

// prepareMachines prepares a cluster for IsolationNetns. It creates the bridge, and reads the host's
// PAM configuration and accounts. The nodes get their PAM configuration and accounts from this data.
func (h *holder) prepareMachines() (err error) {
	if h.ip, err = setUpBridge(); err != nil {
		return err
	}
	h.cut = routeCutter{h.ip}
	h.pam, h.usePAM = findPAM(h.tools)
	if err := os.MkdirAll(filepath.Join(privateDir(h.spec.Dir), "over"), 0o755); err != nil {
		return fmt.Errorf("create directory for mounts: %w", err)
	}
	h.accounts, err = readAccounts()
	return err
}

// lockDir takes an exclusive lock on dir, so that only one cluster can run in it. Closing the returned
// file releases the lock.
func lockDir(dir string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(privateDir(dir), "lock"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock cluster directory: %w", err)
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		f.Close()
		return nil, fmt.Errorf("a cluster runs in %s already", dir)
	}
	return f, nil
}

// makeNodes chooses the nodes' addresses and creates their directory trees. With IsolationNetns it also
// creates their namespaces.
func (h *holder) makeNodes() error {
	net, err := chooseNet(h.spec)
	if err != nil {
		return err
	}

	h.state = &State{
		Isolation: h.spec.isolation(), Namespaces: h.cut != nil, Reason: h.spec.Reason, Dir: h.spec.Dir, Bin: h.spec.Bin,
		Holder: os.Getpid(), Ports: net.ports, Lax: h.lax, Cuts: [][2]string{}, Nodes: []Node{},
	}
	for i := 1; i <= h.spec.Nodes; i++ {
		short := fmt.Sprintf("node%d", i)
		h.state.Nodes = append(h.state.Nodes, Node{
			Name: short + "." + Domain, Address: net.address(i), Addresses: net.addresses(i), SSHPort: int(net.ports.SSH),
			Root: filepath.Join(h.spec.Dir, short), User: h.user.name,
		})
	}

	for _, n := range h.state.Nodes {
		if err := h.makeTree(n); err != nil {
			return err
		}

		daemons := map[string]*daemon{}
		for _, name := range daemonNames {
			daemons[name] = &daemon{name: name}
		}
		h.nodes = append(h.nodes, &node{Node: n, daemons: daemons})
	}

	if h.spec.Machines {
		return h.bootMachines()
	}
	return nil
}

func (h *holder) makeTree(n Node) error {
	if h.spec.Machines {
		return h.makeMachineTree(n)
	}
	return makeTree(n, h.state, h.tools)
}

// run serves requests until the cluster is told to shut down, and then kills all of the cluster's
// processes. It returns the exit code.
func (h *holder) run() int {
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGTERM, syscall.SIGINT)
	signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE)

	h.group.Go(func() { h.watchDir() })
	h.group.Go(func() { h.accept() })
	select {
	case <-stop:
	case <-h.ctx.Done():
	}

	h.cancel()
	h.listener.Close()
	killDescendants()
	h.group.Wait()
	h.cleanFiles()
	return 0
}

func (h *holder) accept() {
	for {
		conn, err := h.listener.AcceptUnix()
		if err != nil {
			if h.ctx.Err() == nil {
				fmt.Fprintln(os.Stderr, "accept:", err)
				h.cancel()
			}
			return
		}
		h.group.Go(func() { h.serve(conn) })
	}
}

// followCaller shuts down the cluster when the process that called Up exits, unless the cluster is
// detached. Nothing waits for this goroutine, because it blocks on standard input.
func (h *holder) followCaller() {
	_, _ = io.Copy(io.Discard, os.Stdin) // block until EOF; a read error is treated the same way
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.detached {
		h.purge = h.spec.Purge
		h.cancel()
	}
}

// watchDir shuts down the cluster when its directory or its control socket is removed.
func (h *holder) watchDir() {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-h.ctx.Done():
			return
		case <-tick.C:
			if _, err := os.Lstat(socketPath(h.spec.Dir)); errors.Is(err, os.ErrNotExist) {
				h.cancel()
			}
		}
	}
}

// killDescendants sends SIGKILL to all descendants of this process: daemons, SSH sessions, commands
// started by clients, and their children. The daemons get no SIGTERM first, because the cluster is
// being removed and they must tolerate kill -9 anyway.
func killDescendants() {
	limit := time.Now().Add(10 * time.Second)
	for time.Now().Before(limit) {
		left := descendants(os.Getpid())
		if len(left) == 0 {
			return
		}
		killTree(left, syscall.SIGKILL)
		time.Sleep(5 * time.Millisecond) // why-sleep: poll, because wait(2) reports only the exit of direct children
	}
}

// publish updates cluster.json with the current pids of the daemons.
func (h *holder) publish() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.state = h.snapshot()
	if h.ctx.Err() != nil {
		return // the cluster is shutting down, which removes cluster.json
	}
	if err := h.state.write(); err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
}

// snapshot returns a copy of the state with the current pids and UUIDs.
func (h *holder) snapshot() *State {
	s := *h.state
	s.Nodes = slices.Clone(s.Nodes)
	s.Cuts = slices.Clone(s.Cuts)
	for i, n := range h.nodes {
		s.Nodes[i].PIDs = n.livePIDs()
		if uuid := readNodeUUID(n.Node); uuid != "" {
			s.Nodes[i].UUID = uuid
		}
	}
	return &s
}

func randomText() string { return strings.ToLower(rand.Text()) }
