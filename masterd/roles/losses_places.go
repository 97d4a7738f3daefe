package roles

import (
	"net/netip"
	"slices"

	"rolekey/masterd/state"
)

// anywhere matches all addresses. It is the list of source networks for a person who may log in from
// anywhere.
var anywhere = []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0"), netip.MustParsePrefix("::/0")}

// neverSources lists the networks from which no TCP connection comes: the unspecified addresses,
// multicast and broadcast.
var neverSources = []netip.Prefix{
	netip.MustParsePrefix("0.0.0.0/8"), netip.MustParsePrefix("224.0.0.0/4"), netip.MustParsePrefix("255.255.255.255/32"),
	netip.MustParsePrefix("::/128"), netip.MustParsePrefix("ff00::/8"),
}

// CanBeSource reports whether network p can be the source of a TCP connection.
func CanBeSource(p netip.Prefix) bool { return !coversNetwork(neverSources, p) }

// HasPlace reports whether the given person's restriction on source addresses (--from) allows at least
// one usable address. The result is true if there is no restriction. The person's keys and expiry are
// not checked.
func HasPlace(s *state.State, a *state.Admin) bool { return len(listSourceNetworks(s, a)) > 0 }

// listSourceNetworks returns the networks from which the SSH keys of a person can be used.
func listSourceNetworks(s *state.State, a *state.Admin) []netip.Prefix {
	if len(a.From)+len(a.FromNodes) == 0 {
		return anywhere
	}
	list := slices.DeleteFunc(slices.Clone(a.From), func(p netip.Prefix) bool { return !CanBeSource(p) })
	for _, id := range a.FromNodes {
		if n := s.Node(id); n != nil {
			for _, addr := range n.Addresses {
				list = append(list, netip.PrefixFrom(addr, addr.BitLen()))
			}
		}
	}
	return list
}

// coversNetworks reports whether every network in b is contained in some network in a.
func coversNetworks(a, b []netip.Prefix) bool {
	return !slices.ContainsFunc(b, func(p netip.Prefix) bool { return !coversNetwork(a, p) })
}

func coversNetwork(list []netip.Prefix, p netip.Prefix) bool {
	return slices.ContainsFunc(list, func(n netip.Prefix) bool { return n.Bits() <= p.Bits() && n.Contains(p.Addr()) })
}
