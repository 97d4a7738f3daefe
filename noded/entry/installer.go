package entry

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
	"rolekey/internal/audit"
	"rolekey/internal/paths"
	"rolekey/noded/identity"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// Config is what an Installer needs from its daemon.
type Config struct {
	Paths     paths.Layout
	Addresses []netip.Addr // of noded.toml; empty: it names none
	Ports     cluster.Ports
	Now       func() time.Time
	Clocks    func() candmap.Clocks
	Log       *zap.Logger
	Audit     *audit.Log
	World     World
	Masterd   Masterd

	// Start has the daemon serve the new node, and returns when it does.
	Start func(context.Context, News) error
	// Member says what to do instead on a machine that is a node already.
	Member func(*identity.Identity) string
	// Check fails if this machine cannot work as a node. It is called before anything is
	// changed. nil: the machine is not checked.
	Check func(context.Context) error
	// DestroyKeys destroys the candidate's keys that a refused restore has made. nil: its files stay.
	DestroyKeys func(context.Context) error
	// Step fails where a test makes a crash.
	Step func(name string) error
}

// World is what the new node finds on its machine and in its network.
type World struct {
	Listen    func(ctx context.Context, addrs []netip.AddrPort) ([]net.Listener, error)
	Dial      func(ctx context.Context, from netip.Addr, to netip.AddrPort) (net.Conn, error)
	Addresses func() ([]netip.Addr, error)    // that this machine has
	Source    func(netip.AddrPort) netip.Addr // from which it calls that one; invalid: it cannot
	// SSHD returns the port of this machine's sshd and its host keys. It fails if there
	// are none; the port is known even then.
	SSHD func(context.Context) (port uint16, keys []cluster.SSHKey, err error)
	// RootKey makes root's SSH key for a new node. A nil request is for one of the
	// default kind.
	RootKey func(context.Context, cluster.NodeID, *rpc.InitRequest) (cluster.SSHKey, error)
}

// Masterd is masterd on this machine.
type Masterd interface {
	// Running fails, with a hint, if it does not answer.
	Running(context.Context) error
	// Present lists the files of a master candidate that it has.
	Present() ([]string, error)
	// Bootstrap makes the state of a new cluster.
	Bootstrap(context.Context, rpc.BootstrapRequest) (rpc.BootstrapReply, error)
	// Refound makes the state of a backup go on with this node.
	Refound(context.Context, rpc.RefoundRequest) (rpc.RefoundReply, error)
}

// News is what a new node holds: the newest map, and how fresh it is.
type News struct {
	Map    candmap.Envelope
	Beacon *candmap.Envelope // nil: none
}

// Installer makes this machine a node. One call may run at a time.
type Installer struct {
	cfg Config
	// ownsRestore is set if the latest run of a restore began without the files of an earlier one.
	ownsRestore bool
}

// New makes an Installer.
func New(cfg Config) *Installer { return &Installer{cfg: cfg} }

// requestFile is in the folder of an entry that is under way, and says what was
// asked for.
const requestFile = "request.json"

// GossipFile is the name of the file with the gossip keys in the node folder.
const GossipFile = "gossip.key"

func (i *Installer) initDir() string    { return filepath.Join(i.cfg.Paths.StateDir(), "init.tmp") }
func (i *Installer) joinDir() string    { return filepath.Join(i.cfg.Paths.StateDir(), "join.tmp") }
func (i *Installer) restoreDir() string { return filepath.Join(i.cfg.Paths.StateDir(), "restore.tmp") }

// Interrupted returns the state of a machine on which an entry was interrupted,
// as noded status calls it, and what to do; "": none was.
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

// goesOn fails if an entry of another kind was interrupted. Its folder is not dir.
func (i *Installer) goesOn(dir string) error {
	for other, what := range map[string]string{i.initDir(): "gnt-cluster init", i.joinDir(): "noded join", i.restoreDir(): "gnt-cluster restore"} {
		if other != dir && atomicfile.Exists(filepath.Join(other, requestFile)) {
			return cluster.Errorf(cluster.CodeConflict, "an interrupted %s is under way on this node", what).
				WithHint("run it again to complete it, or give it up with noded leave --yes")
		}
	}
	return nil
}

// noCandidateFiles fails if masterd has the files of a master candidate: nothing
// says of which cluster, and giving up a new entry would destroy them.
func (i *Installer) noCandidateFiles() error {
	found, err := i.cfg.Masterd.Present()
	if err != nil || len(found) == 0 {
		return err
	}
	return cluster.Errorf(cluster.CodeConflict, "masterd already holds keys or state of a cluster in %s", i.cfg.Paths.MasterdDir()).
		WithHint("it may be the last copy of that cluster's state: move the files in that directory elsewhere, and run this command again")
}

// sshd returns sshd's host keys and the node's ports. The ports are known even if
// the keys are not.
func (i *Installer) sshd(ctx context.Context) ([]cluster.SSHKey, cluster.Ports, error) {
	ports := i.cfg.Ports
	port, keys, err := i.cfg.World.SSHD(ctx)
	ports.SSH = port
	return keys, ports, err
}

// hostKeys is sshd. It fails only if SSH is to be set up, and then with a hint.
func (i *Installer) hostKeys(ctx context.Context, setup, noReach bool, hint string) ([]cluster.SSHKey, cluster.Ports, error) {
	keys, ports, err := i.sshd(ctx)
	if !setup || !preventsSetup(err, noReach) {
		return keys, ports, nil
	}
	return nil, ports, cluster.Errorf(cluster.CodeUnavailable, "SSH cannot be set up on this node: %v", err).WithHint("%s", hint)
}

// preventsSetup reports whether SSH cannot be set up because of an error of sshd. Host keys are
// needed only if nodes log in to each other.
func preventsSetup(err error, noReach bool) bool {
	return err != nil && (!noReach || !errors.Is(err, sshkeys.ErrNoHostKeys))
}

func badRequest(format string, args ...any) error {
	return cluster.Errorf(cluster.CodeBadFormat, format, args...)
}
