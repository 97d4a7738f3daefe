package gossip

import (
	"context"
	"net"
	"net/netip"
)

// receiveBuffer is the size of the UDP socket's receive buffer. It is large enough to absorb bursts, as
// when many nodes join at once.
const receiveBuffer = 1 << 20

// system implements Network with the operating system's sockets. It dials from the address on which
// this node listens, so that peers see only one address for this node.
type system struct{ from netip.Addr }

// Listen implements Network.
func (system) Listen(network string, addr netip.AddrPort) (net.Listener, error) {
	return net.Listen(network, addr.String())
}

// ListenPacket implements Network.
func (system) ListenPacket(addr netip.AddrPort) (net.PacketConn, error) {
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(addr))
	if err != nil {
		return nil, err
	}
	_ = conn.SetReadBuffer(receiveBuffer) // best effort; the system's limit may be lower
	return conn, nil
}

// Dial implements Network.
func (s system) Dial(ctx context.Context, addr netip.AddrPort) (net.Conn, error) {
	var d net.Dialer
	if s.from.IsValid() && !s.from.IsUnspecified() {
		d.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(s.from, 0))
	}
	return d.DialContext(ctx, "tcp", addr.String())
}
