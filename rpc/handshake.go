package rpc

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"time"

	"rolekey/cluster"
	"rolekey/pki"
)

// verify is the server's tls.Config.VerifyConnection callback. It records the peer's identity, and
// fails the handshake if the certificate is invalid. A certificate that has expired or is from an
// untrusted CA is accepted, so that its holder can still do what an unauthenticated peer can, such as
// deliver a map.
//
// crypto/tls calls verify before it checks that the peer has the private key, and certificates are
// public. So the peer gains no rights here, but from this point Revoke can close its connection.
func (c *conn) verify(cs tls.ConnectionState) error {
	peer, strange, err := c.srv.identify(cs)
	if err != nil {
		c.srv.audit(c, Refusal{Reason: cluster.CodeOf(err), PeerDigest: peer.Digest, Method: "handshake"})
		return err
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	c.peer = peer
	c.untrustedCA = strange
	c.shown = true

	// Read the view while holding c.mu, with the connection already registered, so that no map change
	// is missed. An earlier change is in the view read here. After a later change, Revoke finds this
	// connection and rechecks c.grant.
	c.grant = c.srv.classifyPeer(c.srv.cfg.View(), &c.peer)
	return nil
}

// shakeHands runs the TLS handshake. If the handshake succeeds but the peer's node already has too many
// connections, it closes the connection.
func (c *conn) shakeHands(tc *tls.Conn) {
	// SetDeadline fails only on a closed socket. http.Server replaces this deadline after the
	// handshake.
	_ = c.SetDeadline(time.Now().Add(c.srv.limits.Handshake))
	if tc.Handshake() == nil && !c.completeHandshake() {
		c.srv.audit(c, Refusal{Reason: cluster.CodeBusy, PeerDigest: c.peer.Digest, Method: "handshake"})
		c.abort()
	}
}

// completeHandshake records that the handshake is complete. If the peer has authenticated as a node,
// the connection is counted against that node's connection limit. The result is false if the limit is
// already reached.
func (c *conn) completeHandshake() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || c.revoked {
		return true // the connection will serve no calls, so it need not be counted
	}
	c.proven = !c.srv.isCountedByNode(&c.peer) || c.srv.conns.countUnderPeer(c, countKey{c.peer.Identity.Node, c.grant.Tier})
	return c.proven
}

// identify verifies the client's certificate, if there is one, and returns the peer that it identifies.
// strange is true if the certificate is from an untrusted CA.
func (s *Server) identify(cs tls.ConnectionState) (peer Peer, strange bool, err error) {
	if len(cs.PeerCertificates) == 0 {
		return Peer{}, false, nil
	}

	leaf := cs.PeerCertificates[0]
	peer = Peer{Digest: pki.DigestOf(leaf), Pin: pki.PinOf(leaf)}
	roots := s.cfg.Roots()
	if roots == nil {
		return peer, false, cluster.Errorf(cluster.CodeNoMap, "this node belongs to no cluster yet")
	}

	// Accept an expired certificate here. applyExpiry checks for expiry on each call, which also covers
	// certificates that expire while the connection is open.
	id, err := pki.VerifyPast(roots, cs.PeerCertificates, s.cfg.Now(), pki.KindCandidate, pki.KindIdentity)
	if errors.As(err, new(x509.UnknownAuthorityError)) {
		// The certificate is from an untrusted CA, so treat the peer as unauthenticated instead of
		// rejecting it. A node that was offline while the CA was replaced needs such peers to deliver
		// the map that introduces the new CA.
		return Peer{}, true, nil
	}
	if err != nil {
		return peer, false, err
	}

	peer.HasCert, peer.Identity = true, id
	return peer, false, nil
}

// isCountedByNode reports whether p's connections count against the limit for its node rather than the
// limit for unauthenticated peers. That requires a certificate that has not expired, or an expired
// identity certificate that can still be renewed.
func (s *Server) isCountedByNode(p *Peer) bool {
	now := s.cfg.Now()
	return p.HasCert && (!p.Identity.Expired(now) || (p.Identity.Kind == pki.KindIdentity && !p.Identity.Lapsed(now)))
}
