// Package loopback picks the source address for connections to the local sshd that end without a login.
// sshd, sshguard and fail2ban block the source addresses of such connections, so the address must not
// be one that is used for traffic between machines.
package loopback

import (
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
)

// PickAddress returns a loopback source address for a connection to one of this machine's addresses.
// For IPv4 it picks a random address in 127.254.0.0/16, and for IPv6 it returns ::1, the only choice.
// It returns the zero address if the destination is not known to belong to this machine.
func PickAddress(to netip.Addr) netip.Addr {
	to = to.Unmap()
	switch {
	case !isLocal(to):
		return netip.Addr{}
	case to.Is4():
		return netip.AddrFrom4([4]byte{127, 254, rand.N[byte](255), 1 + rand.N[byte](254)})
	}
	return netip.IPv6Loopback()
}

// NewDialer returns a dialer that connects from the address that PickAddress returns, if there is one.
func NewDialer(to netip.Addr) *net.Dialer {
	from := PickAddress(to)
	if !from.IsValid() {
		return new(net.Dialer)
	}
	return &net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0))}
}

func isLocal(a netip.Addr) bool {
	if a.IsLoopback() {
		return true
	}
	own, _ := net.InterfaceAddrs() // on error the list is empty, so the result is false
	return slices.ContainsFunc(own, func(o net.Addr) bool {
		network, ok := o.(*net.IPNet)
		return ok && network.IP.Equal(a.AsSlice())
	})
}
