// Package reach determines how ssh on this node connects to other nodes. For "gnt-cluster verify", the
// package also tests that other nodes give this node exactly the intended access.
//
// It takes names, addresses and host keys from the roster alone.
package reach

import (
	"net/netip"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/noded/identity"
	"rolekey/noded/rootkey"
	"rolekey/noded/sshd"
	"rolekey/noded/sshprobe"
	"rolekey/rpc"
)

// Config holds the settings and dependencies of a Reach.
type Config struct {
	Paths     paths.Layout
	Self      identity.Identity
	Addresses []netip.Addr     // this node's addresses in noded.toml; empty means all
	From      netip.Addr       // source address for test logins with an unknown key
	DialSSH   sshprobe.Network // network for SSH probes; nil means the real network
	View      func() *candmap.View
	SSHD      *sshd.Server
	Keys      *rootkey.Set
	Listed    func() []cluster.SSHKey // returns the SSH keys that the map lists for this node
	Client    *rpc.Client
	Stranger  func() (*rpc.Client, error) // returns a new RPC client without a certificate
	Now       func() time.Time

	// WriteRosterHosts brings the file Paths.RosterHosts up to date.
	WriteRosterHosts func() error

	// NoteOffer is called after this node's sshd has answered the offer of a key, with the client's endpoint and
	// a time before the connection began. It may be nil.
	NoteOffer func(client netip.AddrPort, began time.Time)
}

// Reach describes and tests this node's access to other nodes. All methods may be called concurrently.
type Reach struct {
	cfg       Config
	strangers sshprobe.Strangers
	// forbidden tracks test logins with this node's own keys, made while the map forbids such logins.
	// The targets must refuse them.
	forbidden sshprobe.Strangers
}

// New returns a Reach with the given configuration.
func New(cfg Config) *Reach { return &Reach{cfg: cfg} }
