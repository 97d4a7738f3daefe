package masterip

import (
	"net/netip"
	"time"

	"rolekey/cluster"
)

// Want holds the facts from the current map and roster that determine whether this node should hold the
// cluster address.
type Want struct {
	Address *cluster.MasterAddress // the cluster address, or nil if none is configured
	Master  bool                   // true if the map lists this node as master
	Left    time.Duration          // time until the map's lease expires; 0 if it has expired
	Heard   bool                   // true if the map was fresh at some time since noded started
}

// Act is what this node should do with the cluster address.
type Act int

// Drop removes the cluster address, and Hold sets or renews it. Keep is for a noded that has just
// started and cannot tell yet whether this node is still master. Keep leaves the address as the
// previous noded process set it. The kernel removes the address when the address's lifetime expires.
const (
	Drop Act = iota
	Keep
	Hold
)

// Decide returns what this node should do with the cluster address. For Hold it also returns the
// lifetime of the address, after which the kernel removes it unless this node renews it.
func Decide(w Want) (Act, time.Duration) {
	switch {
	case w.Address == nil || !w.Master:
		return Drop, 0
	case w.Left > 0:
		return Hold, lifetime(w.Left)
	case !w.Heard:
		return Keep, 0
	}
	return Drop, 0
}

// The kernel counts address lifetimes in whole seconds, and may remove an address a little over a
// second late. So the lifetime is shorter than the lease by slack.
const (
	second = time.Second
	slack  = 2 * second

	// slackFrom is the shortest remaining lease from which slack is subtracted. Only tests configure
	// shorter leases.
	slackFrom = 10 * second
)

func lifetime(left time.Duration) time.Duration {
	if left >= slackFrom {
		left -= slack
	}
	return max(left.Truncate(second), second)
}

// Place is an address on a network device of this machine.
type Place struct {
	Netdev  string
	Prefix  netip.Prefix // address and prefix length, with the host bits intact
	Forever bool         // true if the address is permanent, and so was not set by noded
}

// find searches this machine's addresses for the cluster address m. The first result is an occurrence
// as noded would set it: on the configured device, and with a limited lifetime. The second result is
// any other occurrence. Each result is nil if there is no such occurrence.
func find(places []Place, m cluster.MasterAddress) (here *Place, elsewhere *Place) {
	for i := range places {
		p := &places[i]
		switch {
		case p.Prefix.Addr() != m.Address.Addr():
		case p.Netdev == m.Netdev && !p.Forever:
			here = p
		default:
			elsewhere = p
		}
	}
	return here, elsewhere
}

// prefixFor returns the cluster address m with the prefix length to configure. Normally that is the
// length in m. If the device has another address in the same network, the length is /32 or /128
// instead. Otherwise the kernel could treat one of the two addresses as secondary to the other, and
// remove both together.
func prefixFor(places []Place, m cluster.MasterAddress) netip.Prefix {
	network := m.Address.Masked()
	for _, p := range places {
		if p.Netdev == m.Netdev && p.Prefix.Addr() != m.Address.Addr() && network.Contains(p.Prefix.Addr()) {
			return netip.PrefixFrom(m.Address.Addr(), m.Address.Addr().BitLen())
		}
	}
	return m.Address
}
