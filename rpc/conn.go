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

// conn is a raw connection that the server has accepted; TLS runs on top of it. It is added to the
// server's registry before anything is known about the peer. It stays there until its socket is closed
// and its last call has ended, since a call can outlast the socket.
type conn struct {
	net.Conn
	srv      *Server
	ip       netip.Addr
	net      netip.Addr // the peer's network, to which the limits for unauthenticated peers apply
	favoured bool       // whether the map lists ip as a candidate's address
	once     sync.Once
	cancel   atomic.Pointer[context.CancelFunc] // cancels the contexts of the connection's calls

	// stranger is the connection's element in registry.strangers, or nil if it is not in that list of
	// unauthenticated connections. It is guarded by registry.mu.
	stranger *list.Element

	// counted is the node and tier whose connection limit this connection counts against. It is guarded
	// by registry.mu.
	counted countKey

	// busy is true while conn.calls > 0. The registry reads this field because it cannot lock conn.mu:
	// the lock order is conn.mu before registry.mu.
	busy atomic.Bool

	// peer describes the client's certificate. The client has shown that it holds the private key only
	// once conn.proven is true. The handshake writes conn.peer once, under mu. Calls begin after the
	// handshake, so they read the field without the lock.
	peer Peer

	// untrustedCA is true if the peer presented a certificate from an untrusted CA. It is written together
	// with peer.
	untrustedCA bool

	mu        sync.Mutex
	shown     bool      // whether the handshake has set peer
	proven    bool      // whether the handshake is complete, which proves that the peer has the key
	grant     Grant     // the peer's rights, as of the last check against the map and roster
	revoked   bool      // whether the peer's rights have changed, so that the socket is or will be closed
	closed    bool      // whether the socket is closed
	calls     int       // number of calls in flight; no call begins once revoked or closed is set
	first     *Request  // head of the linked list of calls in flight
	idleSince time.Time // when the last call ended
	exempt    int       // number of calls in flight that Revoke does not wait for
	drained   chan struct{}
}

func newConn(srv *Server, raw net.Conn) *conn {
	ip := remoteIP(raw)
	return &conn{Conn: raw, srv: srv, ip: ip, net: maskAddress(ip), idleSince: time.Now()}
}

// favourCandidate sets c.favoured if the connection comes from a candidate's address, according to the
// map. That address then gets its own connection limit, which other hosts in the same network cannot
// use up. The address gives the peer no access rights.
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

// maskAddress returns the network to which the connection limits for ip apply: ip itself for IPv4, or
// its /64 for IPv6, since one IPv6 host can use a whole /64.
func maskAddress(ip netip.Addr) netip.Addr {
	if !ip.Is6() {
		return ip
	}
	p, err := ip.Prefix(64)
	if err != nil { // unreachable: 64 is a valid prefix length for IPv6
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
		return netip.IPv6Unspecified() // peers with an unparsable address share one connection limit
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

// unregisterIfDone removes the connection from the registry if its socket is closed and its last call
// has ended. The caller must hold c.mu.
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

// connContext is the ConnContext hook of http.Server. It stores the *conn in the context of the
// connection's requests, and lets the conn cancel that context.
func connContext(ctx context.Context, nc net.Conn) context.Context {
	c := nc.(*tls.Conn).NetConn().(*conn)
	ctx, cancel := context.WithCancel(ctx)
	c.cancel.Store(&cancel)
	return context.WithValue(ctx, connKey{}, c)
}

// recheckTier recomputes the peer's access tier from a newer view, and marks the connection revoked if
// the tier has changed, up or down. It reports whether the connection is revoked.
func (c *conn) recheckTier(view *candmap.View) (changed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.shown || c.revoked {
		// Report an already revoked connection again, because it may still have calls that Revoke must
		// wait for.
		return c.revoked
	}
	g := c.srv.classifyPeer(view, &c.peer)
	c.revoked = g.Tier != c.grant.Tier || g.Node != c.grant.Node
	c.grant = g
	return c.revoked
}

// revokeIfUntrusted marks the connection revoked if the peer presented a certificate from an untrusted
// CA, and reports whether it did so.
func (c *conn) revokeIfUntrusted() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.untrustedCA || c.revoked {
		return false
	}
	c.revoked = true
	return true
}

// beginCall registers q as a call in flight. It returns false instead if the handshake is incomplete,
// or if the connection is revoked or closed.
func (c *conn) beginCall(q *Request) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.proven || c.revoked || c.closed {
		return false
	}
	c.link(q)
	return true
}

// endCall unregisters the finished call q. It wakes awaitCalls if no calls are left to wait for.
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

// exemptCall records that Revoke must not wait for one of the connection's calls. It is used for a call
// that delivers a map. The handler of such a call runs Revoke, and would otherwise wait for itself.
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

// awaitCalls waits until the connection's calls have ended, except those marked by exemptCall. It
// returns errDrain if the given channel is closed first.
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

// hasExemptCall reports whether the connection has a map or beacon delivery in flight, which Revoke
// does not wait for.
func (c *conn) hasExemptCall() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.exempt > 0
}

// isRevoked reports whether the connection has been revoked because the peer's rights have changed.
func (c *conn) isRevoked() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.revoked
}
