package rpc

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"time"

	"rolekey/cluster"
	"rolekey/pki"
)

// verify is TLS's VerifyConnection. It ends the handshake if the certificate was
// never valid here. An expired certificate is accepted: its holder may do what a
// stranger may, and so can deliver the map.
//
// TLS calls it before it checks that the peer has the key, and certificates are
// public. So the peer gains nothing here, but Revoke can close its connection.
func (c *conn) verify(cs tls.ConnectionState) error {
	peer, strange, err := c.srv.identify(cs)
	if err != nil {
		c.srv.audit(c, Refusal{Reason: cluster.CodeOf(err), PeerDigest: peer.Digest, Method: "handshake"})
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.peer = peer
	c.strange = strange
	c.shown = true
	// The view is read after the registration and under mu. So whoever changes the
	// map later finds this connection with this grant, and whoever changed it
	// earlier changed the view that is read here.
	c.grant = c.srv.classifyPeer(c.srv.cfg.View(), &c.peer)
	return nil
}

// shakeHands runs the handshake, and counts the connection under its peer if it succeeds.
func (c *conn) shakeHands(tc *tls.Conn) {
	_ = c.SetDeadline(time.Now().Add(c.srv.limits.Handshake)) // fails only on a closed socket; http replaces it
	if tc.Handshake() == nil && !c.completeHandshake() {
		c.srv.audit(c, Refusal{Reason: cluster.CodeBusy, PeerDigest: c.peer.Digest, Method: "handshake"})
		c.abort()
	}
}

// completeHandshake records that the handshake is complete, and counts the connection under the
// peer's node. It returns false if that node has too many.
func (c *conn) completeHandshake() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || c.revoked {
		return true // it serves no call
	}
	c.proven = !c.srv.isCountedByNode(&c.peer) || c.srv.conns.countUnderPeer(c, countKey{c.peer.Identity.Node, c.grant.Tier})
	return c.proven
}

// identify returns whose certificate the peer showed. strange is true if no trusted
// authority issued it.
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

	// An expired certificate passes here. applyExpiry handles it with each call, as it
	// does one that expires later.
	id, err := pki.VerifyPast(roots, cs.PeerCertificates, s.cfg.Now(), pki.KindCandidate, pki.KindIdentity)
	if errors.As(err, new(x509.UnknownAuthorityError)) {
		// No trusted authority issued the certificate, so the peer counts as a
		// stranger without one. A node that was away while the authority was
		// replaced must accept such strangers: they deliver the map that names the
		// new authority.
		return Peer{}, true, nil
	}
	if err != nil {
		return peer, false, err
	}

	peer.HasCert, peer.Identity = true, id
	return peer, false, nil
}

// isCountedByNode reports whether a connection is counted under its node. A peer
// whose certificate gives it nothing any more is counted as a stranger.
func (s *Server) isCountedByNode(p *Peer) bool {
	now := s.cfg.Now()
	return p.HasCert && (!p.Identity.Ended(now) || (p.Identity.Kind == pki.KindIdentity && !p.Identity.Lapsed(now)))
}
