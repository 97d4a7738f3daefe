package rpc

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/pki"
)

// keepAlive is how long the client keeps an idle connection open. It is shorter than the server's idle
// timeout, so that the client closes first and never sends a call on a connection that the server is
// closing.
const keepAlive = 2 * time.Minute

// newTransport returns the HTTP/2 transport of a Client. The transport's connection pool is not used,
// because the client must be able to close the connection to a particular peer.
func newTransport() *http.Transport {
	t := &http.Transport{
		DialTLSContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return ctx.Value(dialledKey{}).(net.Conn), nil
		},
		DisableCompression:     true,
		IdleConnTimeout:        keepAlive,
		MaxResponseHeaderBytes: 64 << 10,
		Protocols:              new(http.Protocols),
		HTTP2: &http.HTTP2Config{
			SendPingTimeout:  15 * time.Second,
			PingTimeout:      5 * time.Second,
			WriteByteTimeout: 30 * time.Second,
		},
	}
	t.Protocols.SetHTTP2(true)
	return t
}

type dialledKey struct{}

// startHTTP2 starts HTTP/2 on an established TLS connection.
func (c *Client) startHTTP2(ctx context.Context, conn *tls.Conn, host string) (*http.ClientConn, error) {
	cc, err := c.transport.NewClientConn(context.WithValue(ctx, dialledKey{}, conn), "https", net.JoinHostPort(host, "443"))
	if err != nil {
		return nil, fmt.Errorf("start HTTP/2: %w", err)
	}
	return cc, nil
}

func dialTCP(ctx context.Context, from netip.Addr, to netip.AddrPort) (net.Conn, error) {
	var d net.Dialer
	if from.IsValid() {
		d.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0))
	}
	return d.DialContext(ctx, "tcp", to.String())
}

func (c *Client) dialRaw(ctx context.Context, to netip.AddrPort) (*meter, error) {
	from := c.cfg.LocalAddr
	if from.Is4() != to.Addr().Is4() {
		from = netip.Addr{}
	}
	conn, err := c.cfg.Dial(ctx, from, to)
	if err != nil {
		return nil, err
	}
	return &meter{Conn: conn}, nil
}

func (c *Client) certificate() (*tls.Certificate, error) {
	if c.cfg.Certificate == nil {
		return nil, nil
	}
	cert, err := c.cfg.Certificate()
	if err != nil {
		return nil, fmt.Errorf("client certificate: %w", err)
	}
	return cert, nil
}

func leafOf(cert *tls.Certificate) []byte {
	if cert == nil || len(cert.Certificate) == 0 {
		return nil
	}
	return cert.Certificate[0]
}

// handshake establishes TLS on the given socket, and closes the socket on failure. The argument own is
// the client certificate, or nil. The server is verified only by the callback.
func (c *Client) handshake(ctx context.Context, raw *meter, own *tls.Certificate, check func(tls.ConnectionState) error) (*tls.Conn, error) {
	if own == nil {
		own = &tls.Certificate{}
	}

	conn := tls.Client(raw, &tls.Config{
		MinVersion:       tls.VersionTLS13,
		CurvePreferences: c.listKeyExchanges(),
		NextProtos:       []string{"h2"},
		// Skip the standard verification, because host names in certificates are not used. check
		// verifies the server's node, certificate kind and key instead.
		InsecureSkipVerify:   true,
		VerifyConnection:     check,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return own, nil },
		Time:                 c.cfg.Now,
	})

	if err := conn.HandshakeContext(ctx); err != nil {
		raw.abort()
		return nil, err
	}
	if conn.ConnectionState().NegotiatedProtocol != "h2" {
		raw.abort()
		return nil, errors.New("server does not speak HTTP/2")
	}

	return conn, nil
}

// listKeyExchanges returns the TLS key exchanges to offer. The result is normally nil, for Go's
// default, which resists later decryption by a quantum computer. A client with NoSecrets does not need
// that, and uses P-256, which costs both ends far less.
func (c *Client) listKeyExchanges() []tls.CurveID {
	if c.cfg.NoSecrets {
		return []tls.CurveID{tls.CurveP256}
	}
	return nil
}

// open connects to the peer. It tries the peer's addresses in order, starting with the one that worked
// last time.
func (p *peer) open(ctx context.Context, own *tls.Certificate) (*link, error) {
	addrs, err := addressesOf(p.client.cfg.View(), p.key, p.client.cfg.Hints(p.key.node))
	if err != nil {
		return nil, err
	}

	p.mu.Lock()
	first := p.good
	p.mu.Unlock()

	var failed attempts
	for i := range addrs {
		at := (first + i) % len(addrs)
		l, err := p.openAt(ctx, addrs[at], len(addrs)-i, own)
		if err == nil {
			p.mu.Lock()
			p.good = at
			p.mu.Unlock()
			return l, nil
		}
		failed = append(failed, err)
	}

	return nil, failed
}

// attempts is an error that combines the connection errors for all addresses of a node in one line.
type attempts []error

func (a attempts) Error() string {
	texts := make([]string, len(a))
	for i, err := range a {
		texts[i] = err.Error()
	}
	return strings.Join(texts, "; ")
}

func (a attempts) Unwrap() []error { return a }

// openAt tries to connect to the given address. The argument left is the number of addresses still to
// be tried, including this one. Each address gets an equal share of the time that remains in ctx.
func (p *peer) openAt(ctx context.Context, to netip.AddrPort, left int, own *tls.Certificate) (*link, error) {
	if end, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(end)/time.Duration(left))
		defer cancel()
	}
	l, err := p.connect(ctx, to, own)
	if err != nil {
		return nil, fmt.Errorf("connect to %s at %s: %w", p.key.daemon, to, err)
	}
	return l, nil
}

func (p *peer) connect(ctx context.Context, to netip.AddrPort, own *tls.Certificate) (*link, error) {
	c := p.client
	raw, err := c.dialRaw(ctx, to)
	if err != nil {
		return nil, err
	}

	l := &link{raw: raw, own: leafOf(own)}
	conn, err := c.handshake(ctx, raw, own, func(cs tls.ConnectionState) (err error) {
		if l.server, err = c.identifyServer(cs, p.key.daemon); err != nil {
			return err
		}
		return p.checkServer(l, c.cfg.View())
	})
	if err != nil {
		return nil, err
	}

	if l.cc, err = c.startHTTP2(ctx, conn, p.host); err != nil {
		raw.abort()
		return nil, err
	}
	return l, nil
}

// identifyServer verifies that the server's certificate comes from a trusted CA and is of the right
// kind for daemon, and returns the identity in it.
func (c *Client) identifyServer(cs tls.ConnectionState, daemon Daemon) (Peer, error) {
	roots := c.cfg.Roots()
	if roots == nil {
		return Peer{}, cluster.Errorf(cluster.CodeNoMap, "this node belongs to no cluster yet")
	}

	// Accept an expired certificate from noded here. checkExpiry later restricts which methods may be
	// called on such a server.
	kind, verify := pki.KindServer, pki.VerifyPast
	if daemon == Masterd {
		kind, verify = pki.KindCandidate, pki.VerifyAny
	}
	id, err := verify(roots, cs.PeerCertificates, c.cfg.Now(), kind)
	if err != nil {
		return Peer{}, cluster.Errorf(cluster.CodeIdentityMismatch, "server: %v", err)
	}
	if id.Lapsed(c.cfg.Now()) {
		return Peer{}, cluster.Errorf(cluster.CodeIdentityMismatch, "server: its certificate expired on %s, more than %d days ago",
			id.NotAfter.UTC().Format(time.RFC3339), pki.Grace/(24*time.Hour)).WithHint(readdUnlessCopy)
	}

	return Peer{HasCert: true, Digest: id.Digest, Pin: id.Pin, Identity: id}, nil
}

// checkServer verifies against the view that the server is the daemon key.daemon on the node key.node.
// noded is identified by its public key in the roster, and masterd by its exact certificate in the map.
func checkServer(view *candmap.View, key peerKey, server *Peer) error {
	if view == nil || view.Map == nil {
		return cluster.Errorf(cluster.CodeNoMap, "this node holds no candidate map, so it cannot verify the server")
	}
	if server.Identity.Node != key.node {
		return cluster.Errorf(cluster.CodeIdentityMismatch, "the server is node %s, not %s", server.Identity.Node, key.node)
	}

	if key.daemon == Masterd {
		if entry := view.Map.ByClient(server.Digest); entry != nil && entry.UUID == key.node {
			return nil
		}
		return cluster.Errorf(cluster.CodeIdentityMismatch, "the server's certificate is not in the candidate map")
	}

	if view.Roster != nil {
		if n := view.Roster.ByServer(server.Pin); n != nil && n.UUID == key.node {
			return nil
		}
	}
	return cluster.Errorf(cluster.CodeIdentityMismatch, "the server's key is not the one in the roster")
}

// addressesOf returns the addresses at which to try a daemon: first the given hints, then the addresses
// in the map or the roster. A daemon that is missing from the view causes an error, even if there are
// hints.
func addressesOf(view *candmap.View, key peerKey, hints []netip.Addr) ([]netip.AddrPort, error) {
	var ips []netip.Addr
	var port uint16
	switch {
	case view == nil || view.Map == nil:
		return nil, cluster.Errorf(cluster.CodeNoMap, "this node holds no candidate map, so it does not know the address of node %s", key.node)
	case key.daemon == Masterd:
		if c := view.Map.Candidate(key.node); c != nil {
			ips, port = c.Addresses, c.MasterdPort
		}
	case view.Roster != nil:
		if n := view.Roster.Node(key.node); n != nil {
			ips, port = n.Addresses, n.Ports.Noded
		}
	}
	if len(ips) == 0 {
		return nil, cluster.Errorf(cluster.CodeNotFound, "node %s has no %s in this cluster", key.node, key.daemon)
	}

	var list []netip.AddrPort
	for _, ip := range slices.Concat(hints, ips) {
		if at := netip.AddrPortFrom(ip, port); !slices.Contains(list, at) {
			list = append(list, at)
		}
	}
	return list, nil
}
