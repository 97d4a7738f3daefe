package sshfiles

import (
	"net"
	"net/netip"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
)

// Sources chooses the address from which this machine opens an SSH connection. Other nodes
// accept its key only from the addresses that the roster lists, and the kernel may prefer
// another one: a second address of the network, a temporary IPv6 address, the cluster's
// address.
type Sources struct {
	own   []netip.Addr                // this node's addresses in the roster that the machine really has
	route func(netip.Addr) netip.Addr // returns the kernel's source address for a target, or zero if unknown
}

// SourcesOf returns a Sources that chooses among the node's addresses in the roster r. Only addresses
// that this machine really has are used.
//
// The parameter listed gives the machine's addresses. If it is empty, they are read from the
// network interfaces. If the roster has none of the machine's addresses, the Sources chooses among
// the listed addresses.
func SourcesOf(listed []netip.Addr, r *candmap.Roster, node cluster.NodeID) Sources {
	s := Sources{route: routeFrom}
	here := listed
	if len(here) == 0 {
		here = deviceAddresses()
	}

	if r == nil || r.Node(node) == nil {
		s.own = listed
		return s
	}

	for _, a := range r.Node(node).Addresses {
		if slices.Contains(here, a) {
			s.own = append(s.own, a)
		}
	}
	if len(s.own) == 0 {
		s.own = listed
	}
	return s
}

// To returns the source address for a connection to target. That is the kernel's choice if it is one of
// s's addresses, and otherwise the address that shares the longest prefix with target. To returns the
// zero address if s has none of target's IP family.
func (s Sources) To(target netip.Addr) netip.Addr {
	var list []netip.Addr
	for _, a := range s.own {
		if a.Is4() == target.Is4() {
			list = append(list, a)
		}
	}

	switch len(list) {
	case 0:
		return netip.Addr{}
	case 1:
		return list[0]
	}

	if a := s.route(target); slices.Contains(list, a) {
		return a
	}
	return slices.MaxFunc(list, func(a, b netip.Addr) int { return countCommonBits(a, target) - countCommonBits(b, target) })
}

// countCommonBits counts the leading bits that two addresses of one family share.
func countCommonBits(a, b netip.Addr) int {
	n := 0
	for n < a.BitLen() {
		p, err := a.Prefix(n + 1)
		if err != nil || !p.Contains(b) {
			break
		}
		n++
	}
	return n
}

// deviceAddresses returns the addresses of this machine's network interfaces.
func deviceAddresses() (list []netip.Addr) {
	all, err := net.InterfaceAddrs()
	if err != nil {
		return nil // without a list, the kernel chooses the source address
	}
	for _, a := range all {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			list = append(list, p.Addr())
		}
	}
	return list
}

// routeFrom asks the kernel from which address it would connect. It sends nothing.
func routeFrom(target netip.Addr) netip.Addr {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(target, 9)))
	if err != nil {
		return netip.Addr{}
	}
	defer conn.Close()
	from, ok := conn.LocalAddr().(*net.UDPAddr)
	if !ok {
		return netip.Addr{}
	}
	return from.AddrPort().Addr().Unmap()
}
