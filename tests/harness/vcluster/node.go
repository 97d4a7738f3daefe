package vcluster

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.uber.org/zap"
	"golang.org/x/crypto/ssh"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/masterd"
	"rolekey/noded"
	"rolekey/noded/sshd"
	"rolekey/noded/system/systemtest"
	"rolekey/rpc"
	"rolekey/tests/harness/memnet"
)

// restartPause is how long a daemon that failed stays down, as under systemd.
const restartPause = time.Second

// errNoSSHD ends each login.
var errNoSSHD = errors.New("a virtual node has no sshd")

// Node is one machine of the cluster.
type Node struct {
	Name cluster.Name
	Addr netip.Addr
	Host *memnet.Host

	lacksEgress atomic.Bool    // it cannot connect to another masterd, but accepts connections
	ID          cluster.NodeID // set by Init and Join

	// Skew is the difference of the node's wall clock; positive means ahead. Set it while the
	// node is down.
	Skew  time.Duration
	clock *machineClocks

	// Systemd has the node's services. The node has no systemd until the first one is installed.
	Systemd systemtest.Systemd

	c      *Cluster
	socks  *sockets
	lives  int // number of roots used so far
	at     paths.Layout
	local  *rpc.LocalClient
	socket string // of noded
	files  fileTimes
	cache  pageCache
	fault  func(step string) error       // returns an error if masterd's recovery must fail before a step; nil: no faults
	disk   atomic.Pointer[func() error]  // makes writes of raft fail or block; nil: no faults
	delay  atomic.Pointer[syncDelay]     // the latest of SlowSyncs
	killed atomic.Pointer[chan struct{}] // closed by a crash of the running daemons
	small  *smallDisk                    // nil: its files are with those of the others
	run    *life                         // nil while the node is down

	onSearch atomic.Pointer[func()] // runs at the start of a search of the audit logs; nil: nothing
}

// life is one run of a node's daemons.
type life struct {
	ready atomic.Bool // noded has told its service manager that it serves

	cancel       context.CancelFunc
	ended        sync.WaitGroup
	masterdEnded <-chan struct{} // of the latest startMasterd

	mu         sync.Mutex
	masterd    *masterd.Daemon
	noded      *noded.Daemon
	endMasterd func() (start func()) // see StopMasterd
	endNoded   func() (start func()) // see StopNoded
	kick       context.CancelFunc    // ends only noded, which is then started again
	exits      []error               // of daemons that ended by themselves
}

func (c *Cluster) newNode(i int) *Node {
	addr := netip.AddrFrom4([4]byte{10, 77, 0, byte(i)})
	n := &Node{
		Name: cluster.Name(fmt.Sprintf("node%d.vc.test", i)), Addr: addr, c: c, Host: c.Net.Host(addr),
		socks: newSockets(c.inner.Host(addr)), clock: newMachineClocks(), cache: pageCache{dirty: map[string]dirtyFile{}},
	}
	n.local = rpc.NewLocalClient(func(ctx context.Context) (net.Conn, error) { return n.socks.dial(ctx, n.socket) })
	if c.opts.SmallDisks && os.Geteuid() == 0 {
		var err error
		n.small, err = newSmallDisk()
		c.must(err)
	}
	n.newRoot()
	n.socket = n.at.NodedSock()
	n.prepare()
	return n
}

// prepare creates the files of a newly installed machine.
func (n *Node) prepare() {
	c := n.c
	for _, dir := range []string{"/root/.ssh", "/etc/ssh", "/var/lib/rolekey/masterd"} {
		c.must(os.MkdirAll(n.at.In(dir), 0o700))
	}
	c.must(os.WriteFile(n.hostKeyFile(), hostKey(c), 0o644))
}

// includeDropIn writes ssh's configuration as distributions have it. The line contains the
// node's folder, which a crash changes.
func (n *Node) includeDropIn() {
	line := fmt.Sprintf("Include \"%s/*.conf\"\n", filepath.Dir(n.at.SSHDropIn()))
	n.c.must(n.small.prepared(func() error { return os.WriteFile(n.at.In("/etc/ssh/ssh_config"), []byte(line), 0o644) }))
}

// KnownHosts returns root's known_hosts on this node.
func (n *Node) KnownHosts() (string, error) {
	text, err := os.ReadFile(n.at.In("/root/.ssh/known_hosts"))
	return string(text), err
}

// newRoot moves the node to a new folder.
func (n *Node) newRoot() {
	pageCaches.Delete(n.at.Root)
	n.lives++
	dir := n.c.dir
	if n.small != nil {
		dir = n.small.dir
	}
	n.at = paths.Layout{Root: filepath.Join(dir, fmt.Sprintf("%s.%d", n.Short(), n.lives))}
	pageCaches.Store(n.at.Root, &n.cache)
}

// Paths returns the current paths of the node's files. A crash changes them.
func (n *Node) Paths() paths.Layout { return n.at }

// Short returns the node's name without the domain.
func (n *Node) Short() string {
	for i, r := range n.Name {
		if r == '.' {
			return string(n.Name[:i])
		}
	}
	return string(n.Name)
}

// Up reports whether the node's daemons run.
func (n *Node) Up() bool { return n.run != nil }

// AuthorizedKeys returns root's authorized_keys on this node.
func (n *Node) AuthorizedKeys() string { return n.at.In("/root/.ssh/authorized_keys") }

func (n *Node) hostKeyFile() string { return n.at.In("/etc/ssh/ssh_host_ed25519_key.pub") }

func hostKey(c *Cluster) []byte {
	public, _, err := ed25519.GenerateKey(rand.Reader)
	c.must(err)
	key, err := ssh.NewPublicKey(public)
	c.must(err)
	return ssh.MarshalAuthorizedKey(key)
}

func (n *Node) listen(_ context.Context, addrs []netip.AddrPort) ([]net.Listener, error) {
	var list []net.Listener
	for _, a := range addrs {
		l, err := n.Host.Listen("tcp", a)
		if err != nil {
			return nil, err
		}
		list = append(list, l)
	}
	return list, nil
}

func (n *Node) listenAway(_ context.Context, addr netip.AddrPort) (net.Listener, error) {
	return n.Host.Listen("tcp", addr)
}

func (n *Node) dial(ctx context.Context, _ netip.Addr, to netip.AddrPort) (net.Conn, error) {
	if n.lacksEgress.Load() && to.Port() == cluster.DefaultPorts.Masterd {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ENETUNREACH}
	}
	if _, drops := n.c.dropped.Load(to); drops && to.Addr() != n.Addr {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return n.Host.Dial(ctx, to)
}

// refuseSSH is the network for logins. No node has an sshd, and the nodes' addresses may be those
// of real machines.
func refuseSSH(_ context.Context, _ netip.Addr, to netip.AddrPort) (net.Conn, error) {
	return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(to), Err: errNoSSHD}
}

func (n *Node) nodedConfig() noded.Config {
	return noded.Config{
		Paths: n.at, Addresses: []netip.Addr{n.Addr}, Log: n.c.logs.of(n.Short() + " noded"), Now: n.readWallClock, Clocks: n.clocks,
		Listen: n.listen, Dial: n.dial, DialSSH: refuseSSH, ListenLocal: n.socks.listen, DialLocal: n.socks.dial, Gossip: n.Host, FileTime: n.fileTime(),
		ShowsHostKeys: func(context.Context, netip.AddrPort, []cluster.SSHKey) error { return nil },
		Unwatched:     true, // the kernel does not use virtual time
		Processes:     n.c.processes,
		Units:         &n.Systemd,
		AddProcessor:  n.beginSearch,
		SSH: sshd.Overrides{
			AuthorizedKeys: n.AuthorizedKeys(), KnownHosts: n.at.In("/root/.ssh/known_hosts"), Home: n.at.RootHome(),
			HostKeys: []string{n.hostKeyFile()}, SSHD: n.c.sshd,
		},
	}
}

// beginSearch runs in the goroutine that searches the node's audit logs, where a test can block it.
func (n *Node) beginSearch() (end func()) {
	if block := n.onSearch.Load(); block != nil {
		(*block)()
	}
	return func() {}
}

func (n *Node) masterdConfig() masterd.Config {
	return masterd.Config{
		Paths: n.at, Addresses: []netip.Addr{n.Addr}, Log: n.c.logs.of(n.Short() + " masterd"), Now: n.readWallClock, Clocks: n.clocks,
		Listen: n.listen, ListenAway: n.listenAway, Dial: n.dial, ListenLocal: n.socks.listen, Timing: n.c.opts.Timing,
		Crash: n.step, InMemory: func(string) bool { return true }, // PowerOff and Reboot empty the folder
	}
}

// step returns an error if masterd must fail at this step.
func (n *Node) step(name string) error {
	if name == "store" {
		n.delayWrite()
		if fault := n.disk.Load(); fault != nil {
			return (*fault)()
		}
		return nil
	}
	if n.fault == nil {
		return nil
	}
	return n.fault(name)
}

// Start starts the daemons of a node that is down.
func (n *Node) Start() {
	n.c.t.Helper()
	if n.run != nil {
		n.c.t.Fatalf("%s runs already", n.Short())
	}
	n.includeDropIn()
	n.Host.Start()
	n.socks.host.Start()
	ctx, cancel := context.WithCancel(context.Background())
	l := &life{cancel: cancel}
	n.run = l
	n.killed.Store(new(make(chan struct{})))
	n.startNoded(ctx, l)
	n.startMasterd(ctx, l)
}

// startNoded runs noded until ctx ends, or until StopNoded.
func (n *Node) startNoded(whole context.Context, l *life) {
	ctx, cancel := context.WithCancel(whole)
	ended := l.supervise(ctx, n.c.logs.of(n.Short()), "noded", func(ctx context.Context) error {
		ctx, kick := context.WithCancel(ctx)
		defer kick()
		l.mu.Lock()
		l.kick = kick
		l.mu.Unlock()
		d, err := noded.New(n.nodedConfig())
		if err != nil {
			return err
		}
		l.mu.Lock()
		l.noded = d
		l.mu.Unlock()
		defer l.ready.Store(false)
		return d.Run(ctx, func() { l.ready.Store(true) })
	})
	l.endNoded = func() func() {
		isRunning := ctx.Err() == nil
		cancel()
		<-ended
		return func() {
			if isRunning && n.run == l {
				n.startNoded(whole, l)
			}
		}
	}
}

// StopNoded ends noded alone. The returned function starts it again, unless the node has crashed since.
func (n *Node) StopNoded() (start func()) { return n.run.endNoded() }

// startMasterd runs masterd until ctx ends, or until StopMasterd.
func (n *Node) startMasterd(whole context.Context, l *life) {
	ctx, cancel := context.WithCancel(whole)
	l.endMasterd = func() func() {
		isRunning := ctx.Err() == nil
		cancel()
		return func() {
			if isRunning && n.run == l {
				n.startMasterd(whole, l)
			}
		}
	}

	previous := l.masterdEnded
	l.masterdEnded = l.supervise(ctx, n.c.logs.of(n.Short()), "masterd", func(ctx context.Context) error {
		if previous != nil {
			<-previous // it may wait for its disk
			if err := ctx.Err(); err != nil {
				return err
			}
		}

		pprof.SetGoroutineLabels(pprof.WithLabels(ctx, pprof.Labels("masterd", n.Short()))) // for profiles
		d := masterd.New(n.masterdConfig())
		l.mu.Lock()
		l.masterd = d
		l.mu.Unlock()
		return d.Run(ctx, func() {})
	})
}

// StopMasterd ends masterd alone. The returned function starts it again, unless the node has crashed since.
func (n *Node) StopMasterd() (start func()) { return n.run.endMasterd() }

// supervise runs a daemon until ctx ends, and restarts it when it fails. It closes the channel at the end.
func (l *life) supervise(ctx context.Context, log *zap.Logger, name string, run func(context.Context) error) <-chan struct{} {
	ended := make(chan struct{})
	l.ended.Go(func() {
		defer close(ended)
		for {
			err := run(ctx)
			if ctx.Err() != nil {
				return
			}
			log.Warn("daemon ended", zap.String("daemon", name), zap.Error(err))
			l.mu.Lock()
			l.exits = append(l.exits, fmt.Errorf("%s: %w", name, err))
			l.mu.Unlock()
			select {
			case <-time.After(restartPause):
			case <-ctx.Done():
				return
			}
		}
	})
	return ended
}

// Masterd returns the node's masterd, or nil while the node is down.
func (n *Node) Masterd() *masterd.Daemon {
	if n.run == nil {
		return nil
	}
	n.run.mu.Lock()
	defer n.run.mu.Unlock()
	return n.run.masterd
}

// ready returns nil if the node works as master.
func (n *Node) ready() error {
	d := n.Masterd()
	if d == nil {
		return errors.New("masterd does not run")
	}
	return d.Ready()
}

// Exits returns why daemons of this run have ended by themselves.
func (n *Node) Exits() []error {
	if n.run == nil {
		return nil
	}
	n.run.mu.Lock()
	defer n.run.mu.Unlock()
	return append([]error(nil), n.run.exits...)
}

// dialMasterd connects to masterd's socket.
func (n *Node) dialMasterd(ctx context.Context) (net.Conn, error) {
	return n.socks.dial(ctx, n.at.MasterdSock())
}

// Status returns the status that noded reports.
func (n *Node) Status() (rpc.LocalStatusReply, error) {
	var s rpc.LocalStatusReply
	if n.run == nil {
		return s, errors.New("the node is down")
	}
	err := n.local.Do(n.c.t.Context(), "GET", rpc.LocalStatus, nil, &s)
	return s, err
}

// View returns what noded reports to masterd: the map in force, the beacon and the roster.
func (n *Node) View() (rpc.LocalViewReply, error) {
	var v rpc.LocalViewReply
	if n.run == nil {
		return v, errors.New("the node is down")
	}
	err := n.local.Do(n.c.t.Context(), "GET", rpc.LocalView, nil, &v)
	return v, err
}

// fileTimes gives files a time by the node's clock, which the file system does not know. It is
// the time when the file was first seen in its current form.
type fileTimes struct {
	mu   sync.Mutex
	seen map[string]reportedAccess // by the path below the root
}

type reportedAccess struct {
	real time.Time
	size int64
	at   time.Time
}

// fileTime returns the function for one run, in which the folder does not change. Each call
// also checks all files of a candidate.
func (n *Node) fileTime() func(path string) (time.Time, error) {
	at := n.at
	return func(path string) (time.Time, error) {
		for _, f := range candidateFiles(at) {
			_, _ = n.files.of(f, strings.TrimPrefix(f, at.Root), n.now()) // the file may not exist
		}
		return n.files.of(path, strings.TrimPrefix(path, at.Root), n.now())
	}
}

func (f *fileTimes) of(path, name string, wall time.Time) (time.Time, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return time.Time{}, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	now := reportedAccess{info.ModTime(), info.Size(), wall}
	was, ok := f.seen[name]
	if ok && was.real.Equal(now.real) && was.size == now.size {
		return was.at, nil
	}
	if f.seen == nil {
		f.seen = map[string]reportedAccess{}
	}
	f.seen[name] = now
	return now.at, nil
}
