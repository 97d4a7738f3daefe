package rpc

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/pki"
	"rolekey/tests/harness/memnet"
)

// stage is node 4 on a network in memory, for a synctest bubble.
type stage struct {
	*node
	t       *testing.T
	network *memnet.Network
	left    atomic.Int32 // calls of ServerConfig.Left
}

func newStage(t *testing.T, w *world, limits Limits) *stage {
	s := &stage{t: t, network: memnet.New()}
	t.Cleanup(s.network.Close)
	l, err := s.network.Host(ct.Addr(4)).Listen("tcp", netip.AddrPortFrom(ct.Addr(4), cluster.DefaultPorts.Noded))
	if err != nil {
		t.Fatal(err)
	}
	s.node = w.serveOn(l, 4, pki.KindServer, nil, func(c *ServerConfig) {
		c.Limits, c.Left = limits, func(cluster.NodeID) { s.left.Add(1) }
	})
	return s
}

// The records that a client of TLS 1.3 sends in a handshake with a certificate, counted.
const (
	afterHello       = 1 // the next record is the dummy ChangeCipherSpec
	afterCertificate = 3
	afterSignature   = 4
	afterFinished    = 5
)

// cutConn sends only the first records that are written to it, and keeps the rest.
type cutConn struct {
	net.Conn
	records int
	kept    []byte
}

func (c *cutConn) Write(p []byte) (int, error) {
	const header = 5
	n := 0
	for ; c.records > 0 && n < len(p); c.records-- {
		n += header + int(p[n+3])<<8 + int(p[n+4])
	}
	c.kept = append(c.kept, p[n:]...)
	_, err := c.Conn.Write(p[:n])
	return len(p), err
}

// resume sends what was kept, and all that follows.
func (c *cutConn) resume() {
	_, _ = c.Conn.Write(c.kept) // the next read fails, too
	c.records, c.kept = 1<<30, nil
}

// shake begins a handshake that stops after so many records, and waits until the server has read them.
func (s *stage) shake(from netip.Addr, cert *tls.Certificate, records int, proto string) (*tls.Conn, *cutConn) {
	raw, err := s.network.Host(from).Dial(s.t.Context(), s.addr)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = raw.Close() })
	cut := &cutConn{Conn: raw, records: records}
	cfg := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{proto}, CurvePreferences: []tls.CurveID{tls.X25519}}
	if cert != nil {
		cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return cert, nil }
	}
	c := tls.Client(cut, cfg)
	if records > 0 {
		_ = c.Handshake() // the server may have hung up; the callers look at what it does
	}
	synctest.Wait()
	return c, cut
}

// getState makes a call that only a candidate may make.
func getState(c *tls.Conn) error {
	if _, err := io.WriteString(c, "GET /v1/state HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
		return err
	}
	status := make([]byte, len("HTTP/1.1 200"))
	if _, err := io.ReadFull(c, status); err != nil || string(status) != "HTTP/1.1 200" {
		return errors.Join(err, errors.New(string(status)))
	}
	return nil
}

// callAsMaster makes a call of the master on a new connection.
func (s *stage) callAsMaster() error {
	c, cut := s.shake(ct.Addr(1), s.w.cert(pki.KindCandidate, 1), afterFinished, "http/1.1")
	cut.resume()
	return getState(c)
}

// copyMastersCertificate returns the master's certificate with another key.
func (w *world) copyMastersCertificate() *tls.Certificate {
	return &tls.Certificate{Certificate: w.cert(pki.KindCandidate, 1).Certificate, PrivateKey: w.cert(pki.KindCandidate, former).PrivateKey}
}

// count returns the open connections of strangers, and of nodes.
func (s *stage) count() (strangers, known int) {
	s.conns.mu.Lock()
	defer s.conns.mu.Unlock()
	for _, n := range s.conns.peers {
		known += n
	}
	return s.conns.strangers.Len(), known
}

func TestUnfinishedHandshakesCountAsStrangers(t *testing.T) {
	for records := afterHello; records < afterFinished; records++ {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			s := newStage(t, w, Limits{ConnsPerPeer: 4})
			cert := w.copyMastersCertificate()
			if records == afterSignature {
				cert = w.cert(pki.KindCandidate, 1) // a false signature would end the handshake
			}
			for range 4 {
				s.shake(ct.Addr(former), cert, records, "h2")
			}
			if strangers, known := s.count(); strangers != 4 || known != 0 {
				t.Errorf("after %d records: %d strangers, %d known", records, strangers, known)
			}
			if err := s.callAsMaster(); err != nil {
				t.Errorf("after %d records, the master's call: %v", records, err)
			}
			time.Sleep(2 * DefaultLimits.Handshake) // why-sleep: virtual time
			if strangers, known := s.count(); strangers != 0 || known != 1 || s.left.Load() != 0 {
				t.Errorf("after %d records and the time limit: %d strangers, %d known, %d left", records, strangers, known, s.left.Load())
			}
		})
	}
}

func TestG4RevocationEndsHandshake(t *testing.T) {
	for _, records := range []int{afterCertificate, afterSignature} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			s := newStage(t, w, Limits{})
			demoted, demotedCut := s.shake(ct.Addr(3), w.cert(pki.KindCandidate, 3), records, "http/1.1")
			other, otherCut := s.shake(ct.Addr(2), w.cert(pki.KindCandidate, 2), records, "http/1.1")
			if err := s.Revoke(w.change(1, 2)); err != nil {
				t.Fatal(err)
			}
			if strangers, known := s.count(); strangers != 1 || known != 0 || s.left.Load() != 0 {
				t.Errorf("%d strangers, %d known, %d left", strangers, known, s.left.Load())
			}
			demotedCut.resume()
			otherCut.resume()
			if getState(demoted) == nil {
				t.Error("the demoted candidate is served")
			}
			if err := getState(other); err != nil {
				t.Errorf("another candidate: %v", err)
			}
		})
	}
}

// The master's handshake is the oldest one, while strangers take all places again and again.
func TestStrangersDoNotDisplaceCandidates(t *testing.T) {
	master := netip.MustParseAddr("2001:db8::1")
	for name, from := range map[string]func(n byte) netip.Addr{
		"from its network":   func(n byte) netip.Addr { return netip.AddrFrom16([16]byte{0x20, 0x01, 0x0d, 0xb8, 14: 1, 15: n}) },
		"from many networks": func(n byte) netip.Addr { return netip.AddrFrom16([16]byte{0x20, 0x01, 0x0d, 0xb8, 6: 1, 7: n}) },
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			w.view.Load().Map.Candidate(ct.NodeID(1)).Addresses[0] = master
			s := newStage(t, w, Limits{Strangers: 8, StrangersPerIP: 4})
			c, cut := s.shake(master, w.cert(pki.KindCandidate, 1), afterHello, "http/1.1")
			for n := range byte(20) {
				s.shake(from(n), nil, afterHello, "h2")
			}
			cut.resume()
			if err := getState(c); err != nil {
				t.Errorf("strangers %s: %v", name, err)
			}
		})
	}
}

// More certificates give a node no more connections, and a revoked one takes none of the valid one.
func TestConnectionsAreCountedByNodeAndTier(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		s := newStage(t, w, Limits{ConnsPerPeer: 2})
		for range 5 {
			s.shake(ct.Addr(former), w.issue(w.ca, pki.KindCandidate, 1, time.Now()), afterFinished, "h2")
		}
		if strangers, known := s.count(); strangers != 0 || known != 2 || s.Refusals()["busy"] != 3 || s.left.Load() != 0 {
			t.Errorf("%d strangers, %d known, %d left, refused: %v", strangers, known, s.left.Load(), s.Refusals())
		}
		if err := s.callAsMaster(); err != nil {
			t.Error(err)
		}
	})
}
