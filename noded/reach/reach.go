// Package reach tells how ssh reaches other nodes from this one. For verify it also
// tests what they grant to this node, and what they must refuse to it.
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

// Config is what a Reach needs.
type Config struct {
	Paths     paths.Layout
	Self      identity.Identity
	Addresses []netip.Addr     // of noded.toml; empty: all
	From      netip.Addr       // of strangers' logins
	DialSSH   sshprobe.Network // nil: this machine's
	View      func() *candmap.View
	SSHD      *sshd.Server
	Keys      *rootkey.Set
	Listed    func() []cluster.SSHKey // the keys that the map lists for this node
	Client    *rpc.Client
	Stranger  func() (*rpc.Client, error) // a client without a certificate
	Now       func() time.Time
}

// Reach is how this node reaches others. All methods may be called concurrently.
type Reach struct {
	cfg       Config
	strangers sshprobe.Strangers
	forbidden sshprobe.Strangers // attempts with this node's own keys that must fail
	plainly   sshprobe.Client
}

// New returns the reach of a node.
func New(cfg Config) *Reach { return &Reach{cfg: cfg} }
