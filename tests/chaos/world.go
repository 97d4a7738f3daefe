package chaos

import (
	"context"
	"net"
	"net/netip"
	"time"

	"filippo.io/age"

	"rolekey/tests/chaos/judge"
	"rolekey/tests/harness/lab"
)

// World is a cluster that a Plan can be carried out on.
type World interface {
	// Now is the time since the start of the run.
	Now() time.Duration
	// Pause lets time pass.
	Pause(d time.Duration)
	Nodes() []Node
	// Inflict begins a fault, and returns what ends it, or nil if this machine cannot cause it. Some
	// faults end by themselves.
	Inflict(f Fault) (end func())
	// Snapshot copies the disk of a node at one moment, except its logs. It returns what puts the copy
	// back and starts the node, or nil if there is no copy.
	Snapshot(node int) (restore func())
	// Heal ends all that is left of the faults.
	Heal()
	// Check returns what is still wrong with the cluster, or nil.
	Check() error
}

// Node is one machine of a World.
type Node interface {
	// Short is the name without the domain.
	Short() string
	// Machine tells where the node's files are, and its address.
	Machine() lab.Node
	// DialMasterd connects to masterd's socket like local root.
	DialMasterd(ctx context.Context) (net.Conn, error)
	// DialNoded connects to noded's socket in the same way.
	DialNoded(ctx context.Context) (net.Conn, error)
	// Dial connects to an address from the node itself, which no cut in the network prevents.
	Dial(ctx context.Context, to netip.AddrPort) (net.Conn, error)
	// Login reports whether the sshd of the node, whose files are at this place, lets the holder of a
	// key in.
	Login(ctx context.Context, at lab.Node, k *Key) bool
}

// Site is a World with the commands that a Script needs beside the remote API.
type Site interface {
	World
	// Owner is the recipient key that opens the recovery key and the backups.
	Owner() *age.X25519Identity
	// Autolock makes the candidates lock their disks.
	Autolock(master Node) error
	// Recover makes a candidate continue the cluster alone. It returns what the recovery says about scopes.
	Recover(node int) (warnings string, err error)
	// Backup makes a backup. It returns what erases a node and restores the backup there, perhaps with
	// the maps that the node had.
	Backup(master Node) (restore func(node int, withMaps bool) error, err error)
}

// Shell is a Site with processes: sshd, and the commands with their exit codes.
type Shell interface {
	// RunCommand runs a command as root on a node.
	RunCommand(n Node, args ...string) (lab.Result, error)
	// Connect logs in, and keeps the connection for a way of use: judge.Session or judge.Shared.
	Connect(n Node, k *Key, way string) (Connection, error)
}

// Connection is an SSH connection that somebody keeps open.
type Connection interface {
	// Works reports whether it still runs a command as root.
	Works() bool
	Close()
}

// Release is a Site with the programs of a release that has no list of remaining access.
type Release interface {
	// CollectClaims returns what that release says instead.
	CollectClaims(ctx context.Context, master Node, h *judge.History) ([]judge.Entry, error)
}
