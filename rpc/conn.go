package rpc

import (
	"container/list"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"rolekey/candmap"
)

// conn is an accepted connection, below its TLS. It is registered before anything
// is known about the peer. It stays registered until its socket is closed and its
// last call has ended, since a call can outlast the socket.
type conn struct {
	net.Conn
	srv      *Server
	ip       netip.Addr
	net      netip.Addr // what ip is counted under
	favoured bool       // ip is the address of a candidate
	once     sync.Once
	cancel   atomic.Pointer[context.CancelFunc] // ends the contexts of its calls

	stranger *list.Element // in registry.strangers, nil: not there; guarded by registry.mu
	counted  countKey      // guarded by registry.mu
	busy     atomic.Bool   // calls > 0, for the registry: mu is locked before its own

	// peer is written once, in the handshake, under mu. Calls read it without:
	// they begin after the handshake. Until proven is set, it is only a claim.
	peer Peer
	// strange says that the peer showed a certificate of an authority that is not
	// trusted; written with peer.
	strange bool

	mu        sync.Mutex
	shown     bool      // peer is set
	proven    bool      // the handshake is complete, so the peer has the key
	grant     Grant     // by the newest view against which the connection was checked
	revoked   bool      // by a newer view; the socket is closed, or will be in a moment
	closed    bool      // the socket is closed
	calls     int       // in flight; none begins once it is revoked or closed
	first     *Request  // list of them
	idleSince time.Time // when the last one ended
	exempt    int       // of them, those that Revoke does not wait for
	drained   chan struct{}
}

func newConn(srv *Server, raw net.Conn) *conn {
	ip := remoteIP(raw)
	return &conn{Conn: raw, srv: srv, ip: ip, net: maskAddress(ip), idleSince: time.Now()}
}

// favourCandidate counts a connection from the address of a candidate apart from the
// rest of its network, so that its neighbours cannot take its place. The address gives
// the peer no rights.
func (c *conn) favourCandidate(view *candmap.View) {
	if view == nil || view.Map == nil {
		return
	}
	for i := range view.Map.Candidates {
		for _, a := range view.Map.Candidates[i].Addresses {
			if a.Unmap().WithZone("") == c.ip.WithZone("") {
				c.net = c.ip
				c.favoured = true
				return
			}
		}
	}
}

// maskAddress returns the address that stands for ip when connections are counted: ip
// itself, or its /64 for IPv6, since each IPv6 host can use a whole /64.
func maskAddress(ip netip.Addr) netip.Addr {
	if !ip.Is6() {
		return ip
	}
	p, err := ip.Prefix(64)
	if err != nil { // cannot happen: 64 bits fit
		return ip
	}
	return p.Addr()
}

func remoteIP(raw net.Conn) netip.Addr {
	if a, ok := raw.RemoteAddr().(*net.TCPAddr); ok {
		return a.AddrPort().Addr().Unmap()
	}
	ap, _ := netip.ParseAddrPort(raw.RemoteAddr().String())
	if !ap.IsValid() {
		return netip.IPv6Unspecified() // all such peers share one count
	}
	return ap.Addr().Unmap()
}

// Close closes the socket and ends the contexts of the calls in flight. If there
// are none, it also removes the connection from the registry.
func (c *conn) Close() error {
	err := net.ErrClosed
	c.once.Do(func() {
		err = c.Conn.Close()
		c.endCalls()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.closed = true
		c.unregisterIfDone()
		if left := c.srv.cfg.Left; left != nil && c.proven && c.peer.HasCert {
			left(c.peer.Identity.Node)
		}
	})
	return err
}

// unregisterIfDone removes a connection that can have no effect any more from the registry.
// The caller holds mu.
func (c *conn) unregisterIfDone() {
	if c.closed && c.calls == 0 {
		c.srv.conns.remove(c)
	}
}

// abort closes the socket at once: it sends no TLS alert, and discards what the
// kernel has buffered.
func (c *conn) abort() {
	if l, ok := c.Conn.(interface{ SetLinger(int) error }); ok {
		_ = l.SetLinger(0) // fails only on a socket that is closed already
	}
	_ = c.Close()
}

func (c *conn) endCalls() {
	if cancel := c.cancel.Load(); cancel != nil {
		(*cancel)()
	}
}

type connKey struct{}

// connContext is http.Server's hook. It connects the calls to their connection.
func connContext(ctx context.Context, nc net.Conn) context.Context {
	c := nc.(*tls.Conn).NetConn().(*conn)
	ctx, cancel := context.WithCancel(ctx)
	c.cancel.Store(&cancel)
	return context.WithValue(ctx, connKey{}, c)
}

// recheckTier checks the connection against a newer view, and marks it revoked if its
// tier changed, up or down.
func (c *conn) recheckTier(view *candmap.View) (changed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.shown || c.revoked {
		return c.revoked // one revoked before may still have calls to wait for
	}
	g := c.srv.classifyPeer(view, &c.peer)
	c.revoked = g.Tier != c.grant.Tier || g.Node != c.grant.Node
	c.grant = g
	return c.revoked
}

// revokeIfUntrusted marks the connection revoked if the peer is a stranger who showed a
// certificate.
func (c *conn) revokeIfUntrusted() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.strange || c.revoked {
		return false
	}
	c.revoked = true
	return true
}

// beginCall adds a call, if the connection is proven, and neither revoked nor closed.
func (c *conn) beginCall(q *Request) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.proven || c.revoked || c.closed {
		return false
	}
	c.link(q)
	return true
}

// endCall removes a call.
func (c *conn) endCall(q *Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unlink(q)
	if q.exempt {
		c.exempt--
	}
	c.signal()
	c.unregisterIfDone()
}

// exemptCall exempts the call that delivers a map from the wait of Revoke. That call runs Revoke, and
// would wait for itself.
func (c *conn) exemptCall() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.exempt++
	c.signal()
}

func (c *conn) signal() {
	if c.drained != nil && c.calls == c.exempt {
		close(c.drained)
		c.drained = nil
	}
}

var errDrain = errors.New("calls that began under the old map are still running")

// awaitCalls returns when no call is in flight except the exempt ones.
func (c *conn) awaitCalls(limit <-chan struct{}) error {
	c.mu.Lock()
	if c.calls == c.exempt {
		c.mu.Unlock()
		return nil
	}
	if c.drained == nil {
		c.drained = make(chan struct{})
	}
	drained := c.drained
	c.mu.Unlock()
	select {
	case <-drained:
		return nil
	case <-limit:
		return errDrain
	}
}

// hasExemptCall reports whether a call in flight is exempt.
func (c *conn) hasExemptCall() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.exempt > 0
}

// isRevoked reports whether a newer view revoked the connection.
func (c *conn) isRevoked() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.revoked
}
