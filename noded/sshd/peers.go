package sshd

import (
	"net/netip"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/sshkeys"
)

// peer is a candidate that the map lets log in to this node.
type peer struct {
	node cluster.NodeID
	name string
	from []netip.Addr
	keys []cluster.SSHKey
}

// peers holds the candidates that may log in to this node, and the addresses at which they reach its
// sshd.
type peers struct {
	list []peer
	here []netip.AddrPort // this node's SSH addresses from the roster; peers connect to the first
}

func peersOf(v *candmap.View, self cluster.NodeID) (p peers) {
	if v.Map == nil {
		return p
	}

	for _, a := range Authorized(v.Map.Map) {
		c := v.Map.Candidate(a.Node)
		p.list = append(p.list, peer{node: a.Node, name: string(c.Name), from: sourcesOf(a.From, c.Addresses), keys: a.Keys})
	}

	if v.Roster != nil {
		if n := v.Roster.Node(self); n != nil {
			for _, addr := range n.Addresses {
				p.here = append(p.here, netip.AddrPortFrom(addr, n.Ports.SSH))
			}
		}
	}
	return p
}

// sourcesOf returns the addresses from which a candidate is expected to log in. The parameters
// accepted and own are the networks from which the candidate is accepted, and the candidate's own
// addresses. The result has each network that consists of a single address, and each of the
// candidate's addresses that lies in one of the networks.
func sourcesOf(accepted []netip.Prefix, own []netip.Addr) (from []netip.Addr) {
	for _, p := range accepted {
		if p.IsSingleIP() {
			from = append(from, p.Addr())
		}
	}
	for _, addr := range own {
		if !slices.Contains(from, addr) && slices.ContainsFunc(accepted, func(p netip.Prefix) bool { return p.Contains(addr) }) {
			from = append(from, addr)
		}
	}
	return from
}

// listLocalAddrs returns the local addresses and ports at which sshd accepts connections for this node.
// Connections from other nodes arrive at the first entry.
//
// The SSH port in the roster may belong to a gateway. If sshd does not listen on that port, the first
// entry has sshd's own port instead.
func (p peers) listLocalAddrs(c sshkeys.Config, own []netip.Addr) []netip.AddrPort {
	var ends []netip.AddrPort
	add := func(e netip.AddrPort) {
		if !slices.Contains(ends, e) {
			ends = append(ends, e)
		}
	}

	for _, e := range p.here {
		if len(c.Port) > 0 && !slices.Contains(c.Port, e.Port()) {
			add(netip.AddrPortFrom(e.Addr(), c.Port[0]))
		}
		add(e)
	}

	for _, l := range c.Listen {
		if !l.Addr().IsUnspecified() {
			add(l)
			continue
		}

		for _, e := range p.here {
			add(netip.AddrPortFrom(e.Addr(), l.Port()))
		}
		for _, a := range own {
			add(netip.AddrPortFrom(a, l.Port()))
		}
	}

	return ends
}
