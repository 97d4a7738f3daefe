// Package loopback picks the source address for a connection to this machine's sshd that will not log in.
// sshd, sshguard and fail2ban block the addresses of such clients, so it must be one that carries no
// traffic between machines.
package loopback

import (
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
)

// PickAddress returns a random address in 127.254.0.0/16, or ::1, the only loopback address of IPv6.
// It returns the zero address if to is not known to be this machine's.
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
	own, _ := net.InterfaceAddrs() // with an error, no address is known to be local
	return slices.ContainsFunc(own, func(o net.Addr) bool {
		network, ok := o.(*net.IPNet)
		return ok && network.IP.Equal(a.AsSlice())
	})
}
