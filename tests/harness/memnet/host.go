package memnet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"
)

// synTimeout is the time after which a dial over a blocked link gives up. It matches the connect
// timeout of Linux.
const synTimeout = 127 * time.Second

// firstEphemeral is the lowest port number that is assigned automatically.
const firstEphemeral = 49152

// Host is one machine with one address.
type Host struct {
	net  *Network
	addr netip.Addr

	mu        sync.Mutex
	down      bool
	nextPort  uint16
	streams   map[*Conn]struct{}
	listeners map[uint16]*listener
	packets   map[uint16]*packetConn

	wire wire
}

// Addr returns the host's address.
func (h *Host) Addr() netip.Addr { return h.addr }

// Listen opens a simulated TCP listener. The IP address in addr must be the host's own or unspecified.
// Port 0 selects a free port.
func (h *Host) Listen(network string, addr netip.AddrPort) (net.Listener, error) {
	fail := func(err error) error {
		return &net.OpError{Op: "listen", Net: network, Addr: tcpAddr(addr), Err: err}
	}
	if network != "tcp" && network != "tcp4" && network != "tcp6" {
		return nil, fail(net.UnknownNetworkError(network))
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	port, err := h.bind(addr, func(p uint16) bool { return h.listeners[p] != nil })
	if err != nil {
		return nil, fail(err)
	}

	l := &listener{host: h, addr: netip.AddrPortFrom(h.addr, port), backlog: make(chan *Conn, 1024), done: make(chan struct{})}
	h.listeners[port] = l
	return l, nil
}

// ListenPacket opens a simulated UDP socket. It interprets addr as Listen does.
func (h *Host) ListenPacket(addr netip.AddrPort) (net.PacketConn, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	port, err := h.bind(addr, func(p uint16) bool { return h.packets[p] != nil })
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "udp", Addr: udpAddr(addr), Err: err}
	}
	p := newPacketConn(h, netip.AddrPortFrom(h.addr, port))
	h.packets[port] = p
	return p, nil
}

// bind picks the port to listen on; the caller holds mu.
func (h *Host) bind(addr netip.AddrPort, used func(uint16) bool) (uint16, error) {
	switch {
	case h.down:
		return 0, syscall.ENETDOWN
	case addr.Addr().IsValid() && addr.Addr() != h.addr && !addr.Addr().IsUnspecified():
		return 0, syscall.EADDRNOTAVAIL
	case addr.Port() == 0:
		return h.ephemeral(used), nil
	case used(addr.Port()):
		return 0, syscall.EADDRINUSE
	}
	return addr.Port(), nil
}

// ephemeral returns a free port from the ephemeral range. It loops forever if all 16384 ports are in
// use. The caller must hold h.mu.
func (h *Host) ephemeral(used func(uint16) bool) uint16 {
	for {
		h.nextPort++
		if h.nextPort < firstEphemeral {
			h.nextPort = firstEphemeral
		}
		if !used(h.nextPort) {
			return h.nextPort
		}
	}
}

// DialContext is like Dial, but has the signature of net.Dialer.DialContext, for use with net/http and
// similar packages. network must be TCP, and address must be an IP address with a port.
func (h *Host) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	addr, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, fmt.Errorf("dial %s %s: %w", network, address, err)
	}
	return h.Dial(ctx, addr)
}

// Dial connects to the listener at addr. If the link is blocked, Dial waits until it heals, ctx is
// done, or synTimeout expires.
func (h *Host) Dial(ctx context.Context, addr netip.AddrPort) (net.Conn, error) {
	conn, err := h.dial(ctx, addr)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Source: nil, Addr: tcpAddr(addr), Err: err}
	}
	return conn, nil
}

func (h *Host) dial(ctx context.Context, addr netip.AddrPort) (net.Conn, error) {
	if h.isDown() {
		return nil, syscall.ENETDOWN
	}

	limit, cancel := context.WithTimeoutCause(ctx, synTimeout, syscall.ETIMEDOUT)
	defer cancel()
	if err := h.handshake(limit, addr.Addr()); err != nil {
		if ctx.Err() == nil && errors.Is(context.Cause(limit), syscall.ETIMEDOUT) {
			return nil, syscall.ETIMEDOUT
		}
		return nil, err
	}

	target := h.net.lookup(addr.Addr())
	if target == nil {
		return nil, syscall.EHOSTUNREACH
	}
	return h.connect(target, addr)
}

// handshake simulates the TCP handshake by waiting for one round trip to the given address. It keeps
// waiting while the link is blocked.
func (h *Host) handshake(ctx context.Context, to netip.Addr) error {
	for {
		links := h.net.links.Load()
		var arrived <-chan time.Time
		if !links.blocks(h.addr, to) && !links.blocks(to, h.addr) {
			trip := links.oneWay(h.addr, to) + links.oneWay(to, h.addr) + links.dialDelay(h.addr, to)
			if trip == 0 {
				return ctx.Err()
			}
			timer := time.NewTimer(trip)
			defer timer.Stop()
			arrived = timer.C
		}

		select {
		case <-arrived:
			return nil
		case <-links.changed: // the links have changed: retry, like a retransmitted SYN
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// connect creates a connection to addr on target, queues the server end for the listener, and returns
// the client end.
func (h *Host) connect(target *Host, addr netip.AddrPort) (*Conn, error) {
	h.mu.Lock()
	local := netip.AddrPortFrom(h.addr, h.ephemeral(func(p uint16) bool { return h.listeners[p] != nil }))
	h.mu.Unlock()
	near, far := newPair(h, target, local, addr)
	if !h.remember(near) {
		return nil, syscall.ENETDOWN
	}
	if !target.accept(addr.Port(), far) {
		near.kill()
		return nil, syscall.ECONNREFUSED
	}
	return near, nil
}

// accept adds c to the backlog of the listener on port, and reports whether that succeeded.
func (h *Host) accept(port uint16, c *Conn) bool {
	h.mu.Lock()
	defer h.mu.Unlock()

	l := h.listeners[port]
	if l == nil || h.down {
		return false
	}
	select {
	case l.backlog <- c:
		h.streams[c] = struct{}{}
		return true
	default:
		return false
	}
}

func (h *Host) remember(c *Conn) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.down {
		h.streams[c] = struct{}{}
	}
	return !h.down
}

func (h *Host) forget(c *Conn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.streams, c)
}

func (h *Host) conns() []*Conn {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := make([]*Conn, 0, len(h.streams))
	for c := range h.streams {
		all = append(all, c)
	}
	return all
}

func (h *Host) isDown() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.down
}

// Stop has the effect of kill -9 for every process on the host: listeners and packet
// connections are closed, and streams are reset. Until Start, nothing can be opened. To
// simulate a power failure, call Partition first, so that no host receives the resets
// before the partition heals.
func (h *Host) Stop() {
	h.mu.Lock()
	h.down = true
	var open []interface{ Close() error }
	for _, l := range h.listeners {
		open = append(open, l)
	}
	for _, p := range h.packets {
		open = append(open, p)
	}
	h.mu.Unlock()

	for _, o := range open {
		_ = o.Close() // fails only if it is closed already
	}
	for _, c := range h.conns() {
		c.kill()
	}
}

// Start lets a stopped host open connections again.
func (h *Host) Start() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.down = false
}
