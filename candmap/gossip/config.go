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

// KeySize is the size of a gossip key: AES-256.
const KeySize = 32

// maxKeys limits the keys that a node accepts at the same time. A rotation needs two, and
// a third if the next rotation begins before every node has finished the last.
const maxKeys = 3

// Holder holds the map and the newest beacon, and verifies new ones. *candmap.Keeper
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
	Self     cluster.NodeID // required
	BindAddr netip.Addr     // required; may be unspecified
	Port     uint16         // required; the roster's gossip port, both TCP and UDP

	// AdvertiseAddr is the address at which other nodes reach this one. It must be among
	// its addresses in the roster, or other nodes refuse it. The default is BindAddr; it
	// is required if BindAddr is unspecified.
	AdvertiseAddr netip.Addr

	Key    cluster.Secret // required, KeySize bytes; Rekey changes it
	Holder Holder         // required

	// OnNews is called for each verified beacon that is newer than all before it, one at a
	// time. If its version is newer than the map in force, the caller should pull that
	// map. No other message is processed during the call, so it should return at once. It
	// may be nil.
	OnNews func(env candmap.Envelope)

	// OnRumour is called for each announcement of a newer map that the voters of the map in
	// force did not sign. Either the voters have changed since, and the caller lacks the maps
	// in between, or somebody with the gossip key has invented it. So the caller must limit
	// what it does then. The rules of OnNews apply. It may be nil.
	OnRumour func(at cluster.Version)

	// OnUnknownKey is called for each message that no key of this node decrypts. Anybody can send
	// one, from any address. Calls may be concurrent, and must return at once. It may be nil.
	OnUnknownKey func(from netip.Addr)

	Log     *zap.Logger // nil: none
	Network Network     // nil: the system's sockets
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

// fill sets the defaults.
func (c *Config) fill() {
	if !c.AdvertiseAddr.IsValid() {
		c.AdvertiseAddr = c.BindAddr
	}
	c.AdvertiseAddr = c.AdvertiseAddr.Unmap().WithZone("")
	if c.OnNews == nil {
		c.OnNews = func(candmap.Envelope) {}
	}
	if c.OnRumour == nil {
		c.OnRumour = func(cluster.Version) {}
	}
	if c.Log == nil {
		c.Log = zap.NewNop()
	}
	if c.Network == nil {
		c.Network = system{c.BindAddr}
	}
}

// checkKeys checks the keys and copies their bytes. The node sends with the first one.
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
