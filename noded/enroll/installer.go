package enroll

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"path/filepath"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/paths"
	"rolekey/internal/report/audit"
	"rolekey/noded/identity"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// Config holds the settings and dependencies of an Installer.
type Config struct {
	Paths     paths.Layout
	Addresses []netip.Addr // addresses configured in noded.toml, if any
	Ports     cluster.Ports
	Now       func() time.Time
	Clocks    func() candmap.Clocks
	Log       *zap.Logger
	Audit     *audit.Log
	World     World
	Masterd   Masterd

	// Start makes the daemon run as the newly installed node, and returns once it is running.
	Start func(context.Context, News) error
	// Member returns the hint to show when the machine is already a node, with the given identity.
	Member func(*identity.Identity) string
	// Check returns an error if this machine cannot work as a node. It is called before anything is
	// changed. If Check is nil, the machine is not checked.
	Check func(context.Context) error
	// CheckInit returns an error if the cluster that the request describes would not work on this machine.
	// It is called before a new init changes anything. It may be nil.
	CheckInit func(context.Context, *rpc.InitRequest) error
	// DestroyKeys destroys the candidate keys that were created for a restore. It is called to clean up
	// after a restore was refused, or has failed during its preparation. If DestroyKeys is nil, the
	// restore's files are left in place.
	DestroyKeys func(context.Context) error
	// Step is called before each named step. Tests return an error from it to simulate a crash.
	Step func(name string) error
}

// World gives the Installer access to the machine and its network.
type World struct {
	Listen    func(ctx context.Context, addrs []netip.AddrPort) ([]net.Listener, error)
	Dial      func(ctx context.Context, from netip.Addr, to netip.AddrPort) (net.Conn, error)
	Addresses func() ([]netip.Addr, error)    // lists this machine's IP addresses
	Source    func(netip.AddrPort) netip.Addr // returns the source address for a destination; zero if there is no route
	// SSHD returns the port and the host keys of this machine's sshd. If there are no host keys it
	// returns an error, but port is still valid.
	SSHD func(context.Context) (port uint16, keys []cluster.SSHKey, err error)
	// RootKey creates root's SSH key for a new node. If the request is nil, the key has the default
	// type.
	RootKey func(context.Context, cluster.NodeID, *rpc.InitRequest) (cluster.SSHKey, error)
}

// Masterd is the interface to the masterd process on this machine.
type Masterd interface {
	// Running returns an error, with a hint for the user, if masterd does not respond.
	Running(context.Context) error
	// Present lists the files in masterd's directory that hold a master candidate's keys or state.
	Present() ([]string, error)
	// Bootstrap creates the initial state of a new cluster.
	Bootstrap(context.Context, rpc.BootstrapRequest) (rpc.BootstrapReply, error)
	// Refound recreates a cluster's state from a backup, with this machine as its first node.
	Refound(context.Context, rpc.RefoundRequest) (rpc.RefoundReply, error)
}

// News is what a new node starts with: the newest map, and the beacon that shows that the map is still
// fresh.
type News struct {
	Map    candmap.Envelope
	Beacon *candmap.Envelope // may be nil
}

// Installer makes this machine a node. One call may run at a time.
type Installer struct {
	cfg Config
	// ownsRestore is true if the current restore began from scratch, and false if it resumes an
	// interrupted restore. After a failure, the prepared files may be discarded only if ownsRestore is
	// true.
	ownsRestore bool
}

// New returns an Installer that uses cfg.
func New(cfg Config) *Installer { return &Installer{cfg: cfg} }

// requestFile is the file that records the parameters of an init, join or restore in progress, in that
// operation's temporary directory.
const requestFile = "request.json"

// GossipFile is the name of the file in the node directory that holds the gossip encryption keys.
const GossipFile = "gossip.key"

func (i *Installer) initDir() string    { return filepath.Join(i.cfg.Paths.StateDir(), "init.tmp") }
func (i *Installer) joinDir() string    { return filepath.Join(i.cfg.Paths.StateDir(), "join.tmp") }
func (i *Installer) restoreDir() string { return filepath.Join(i.cfg.Paths.StateDir(), "restore.tmp") }

// Interrupted checks for an interrupted init, restore or join. It returns the state that "noded status"
// should show, and a message that says what to do. Both are "" if nothing was interrupted.
func (i *Installer) Interrupted() (state, problem string) {
	switch {
	case atomicfile.Exists(i.initDir()):
		return "initializing", "gnt-cluster init was interrupted; run it again to complete it"
	case atomicfile.Exists(i.restoreDir()):
		return "initializing", "gnt-cluster restore was interrupted; run it again to complete it, or give it up with noded leave --yes"
	case atomicfile.Exists(i.joinDir()):
		return "joining", "noded join was interrupted; run it again to complete it"
	}
	return "", ""
}

// mayEnter fails if this machine is a node already.
func (i *Installer) mayEnter() error {
	id, err := identity.Read(i.cfg.Paths.NodeDir())
	if err != nil {
		return err
	}
	if id != nil {
		return cluster.Errorf(cluster.CodeConflict, "this node is already in a cluster: it is %s of cluster %s", id.Name, id.Cluster).
			WithHint("%s", i.cfg.Member(id))
	}
	return nil
}

func (i *Installer) checkMachine(ctx context.Context) error {
	if i.cfg.Check == nil {
		return nil
	}
	return i.cfg.Check(ctx)
}

// refuseOtherInterrupted returns an error if a different operation (init, join or restore) was interrupted and is still
// unfinished. dir is the temporary directory of the operation that is about to run.
func (i *Installer) refuseOtherInterrupted(dir string) error {
	for other, what := range map[string]string{i.initDir(): "gnt-cluster init", i.joinDir(): "noded join", i.restoreDir(): "gnt-cluster restore"} {
		if other != dir && atomicfile.Exists(filepath.Join(other, requestFile)) {
			return cluster.Errorf(cluster.CodeConflict, "an interrupted %s is under way on this node", what).
				WithHint("run it again to complete it, or give it up with noded leave --yes")
		}
	}
	return nil
}

// noCandidateFiles returns an error if masterd already has a master candidate's keys or state. Those
// files belong to an unknown cluster. If a new init or restore were started and then abandoned, the
// cleanup would destroy them.
func (i *Installer) noCandidateFiles() error {
	found, err := i.cfg.Masterd.Present()
	if err != nil || len(found) == 0 {
		return err
	}
	return cluster.Errorf(cluster.CodeConflict, "masterd already holds keys or state of a cluster in %s", i.cfg.Paths.MasterdDir()).
		WithHint("it may be the last copy of that cluster's state: move the files in that directory elsewhere, and run this command again")
}

// sshd returns sshd's host keys and the node's ports, including sshd's actual port. The ports are valid
// even if it returns an error.
func (i *Installer) sshd(ctx context.Context) ([]cluster.SSHKey, cluster.Ports, error) {
	ports := i.cfg.Ports
	port, keys, err := i.cfg.World.SSHD(ctx)
	ports.SSH = port
	return keys, ports, err
}

// hostKeys returns sshd's host keys and the node's ports, like i.sshd. The argument setup says whether
// SSH is to be set up on this node. An error from querying sshd is returned, with the given hint, only
// if it prevents that setup.
func (i *Installer) hostKeys(ctx context.Context, setup, noReach bool, hint string) ([]cluster.SSHKey, cluster.Ports, error) {
	keys, ports, err := i.sshd(ctx)
	if !setup || !preventsSetup(err, noReach) {
		return keys, ports, nil
	}
	return nil, ports, cluster.Errorf(cluster.CodeUnavailable, "SSH cannot be set up on this node: %v", err).WithHint("%s", hint)
}

// preventsSetup reports whether err, an error from querying sshd, makes it impossible to set up SSH.
// Missing host keys are acceptable if noReach is set, which means that nodes do not log in to each
// other.
func preventsSetup(err error, noReach bool) bool {
	return err != nil && (!noReach || !errors.Is(err, sshkeys.ErrNoHostKeys))
}

func badRequest(format string, args ...any) error {
	return cluster.Errorf(cluster.CodeBadFormat, format, args...)
}
