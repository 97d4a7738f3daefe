package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
)

// KeySize is the size in bytes of a gossip key, which is an AES-256 key.
const KeySize = 32

// maxKeys limits the keys that a node accepts at the same time. A rotation needs two, and
// a third if the next rotation begins before every node has finished the last.
const maxKeys = 3

// Holder provides this node's map and newest beacon, and verifies received beacons. *candmap.Keeper
// implements it.
type Holder interface {
	View() *candmap.View
	Beacon() (candmap.Envelope, bool)
	DeliverBeacon(env candmap.Envelope) (news bool, err error)
}

// Network opens sockets. In tests *memnet.Host implements it.
type Network interface {
	Listen(network string, addr netip.AddrPort) (net.Listener, error)
	ListenPacket(addr netip.AddrPort) (net.PacketConn, error)
	Dial(ctx context.Context, addr netip.AddrPort) (net.Conn, error)
}

// Config configures a Gossip.
type Config struct {
	Self     cluster.NodeID // UUID of this node; required
	BindAddr netip.Addr     // address to listen on; required, but may be 0.0.0.0 or ::
	Port     uint16         // TCP and UDP port for gossip, as listed in the roster; required

	// AdvertiseAddr is the address at which other nodes reach this node. They refuse an address that
	// the roster does not list for this node. AdvertiseAddr defaults to BindAddr, and must be set if
	// BindAddr is 0.0.0.0 or ::.
	AdvertiseAddr netip.Addr

	Key    cluster.Secret // initial encryption key of KeySize bytes (see Rekey); required
	Holder Holder         // required

	// OnNews is called for each verified beacon that is newer than all earlier ones. If the beacon is
	// for a newer map than the one in force, the caller should fetch that map. Calls do not overlap,
	// and no other message is processed during a call, so OnNews should return quickly. It may be nil.
	OnNews func(env candmap.Envelope)

	// OnUnverified is called for each announcement that refers to a newer map but is not signed by the
	// voters of the current map. Either the voters have changed and this node lacks the maps in
	// between, or somebody with the gossip key has forged the announcement. Because forgery is
	// possible, any reaction must be rate-limited. OnUnverified should return quickly, and may be nil.
	OnUnverified func(at cluster.Version)

	// OnUnknownKey is called for each message that none of this node's keys can decrypt. Anybody can
	// send such a message, from any address. Calls may be concurrent and must not block. It may be nil.
	OnUnknownKey func(from netip.Addr)

	Log     *zap.Logger // nil disables logging
	Network Network     // nil means the operating system's sockets
}

func (c *Config) check() error {
	switch {
	case c.Self.IsZero():
		return errors.New("self is required")
	case c.Holder == nil:
		return errors.New("a holder is required")
	case !c.BindAddr.IsValid() || c.Port == 0:
		return errors.New("an address and a port to bind are required")
	case !c.AdvertiseAddr.IsValid() || c.AdvertiseAddr.IsUnspecified():
		return errors.New("an address to advertise is required if the bound address is unspecified")
	}
	return nil
}

// fill sets the defaults for optional fields that are unset.
func (c *Config) fill() {
	if !c.AdvertiseAddr.IsValid() {
		c.AdvertiseAddr = c.BindAddr
	}
	c.AdvertiseAddr = c.AdvertiseAddr.Unmap().WithZone("")

	if c.OnNews == nil {
		c.OnNews = func(candmap.Envelope) {}
	}
	if c.OnUnverified == nil {
		c.OnUnverified = func(cluster.Version) {}
	}
	if c.Log == nil {
		c.Log = zap.NewNop()
	}
	if c.Network == nil {
		c.Network = system{c.BindAddr}
	}
}

// checkKeys checks the number and the size of the gossip keys, and returns copies of their bytes. It
// keeps their order, because the node sends with the first key.
func checkKeys(secrets []cluster.Secret) ([][]byte, error) {
	if len(secrets) > maxKeys {
		return nil, fmt.Errorf("%d keys, the limit is %d", len(secrets), maxKeys)
	}
	keys := make([][]byte, 0, len(secrets))
	for i, s := range secrets {
		if n := len(s.Reveal()); n != KeySize {
			return nil, fmt.Errorf("key %d has %d bytes, want %d", i, n, KeySize)
		}
		keys = append(keys, append([]byte(nil), s.Reveal()...))
	}
	return keys, nil
}
