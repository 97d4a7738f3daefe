package rpc

import (
	"crypto/tls"
	"io"
	"testing"
	"testing/synctest"
	"time"

	ct "rolekey/candmap/candmaptest"
	"rolekey/pki"
)

// FuzzHandshake lets a stranger or a member send the first records of a handshake, and then any
// bytes: within TLS if the handshake is complete, and bare otherwise. Only a peer that has proven
// its key may count as a node, the master must get through, and the connection must end.
func FuzzHandshake(f *testing.F) {
	const none, member, copied, garbled, kinds = 0, 1, 2, 3, 4
	const h2 = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + "\x00\x00\x00\x04\x00\x00\x00\x00\x00" +
		"\x00\x00\x10\x01\x05\x00\x00\x00\x01" + "\x82\x87\x04\x09/v1/state\x01\x01x"
	for kind := range uint8(kinds) {
		for records := range uint8(afterFinished + 1) {
			f.Add(kind, records, false, uint16(0), []byte(nil))
		}
		f.Add(kind, uint8(afterCertificate), false, uint16(200), []byte("\x17\x03\x03\x00\x01x"))
		f.Add(kind, uint8(afterFinished), true, uint16(0), []byte(h2))
		f.Add(kind, uint8(afterFinished), false, uint16(0), []byte("PUT /v1/map HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n"))
	}
	f.Add(uint8(none), uint8(0), false, uint16(0), []byte("GET / HTTP/1.1\r\n\r\n"))
	f.Fuzz(func(t *testing.T, kind, records uint8, http2 bool, at uint16, data []byte) {
		kind, records = kind%kinds, records%(afterFinished+1)
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			s := newStage(t, w, Limits{ConnsPerPeer: 1})
			var cert *tls.Certificate
			switch kind {
			case member:
				cert = w.cert(pki.KindIdentity, 5)
			case copied:
				cert = w.copyMastersCertificate()
			case garbled:
				cert = w.copyMastersCertificate()
				der := append([]byte(nil), cert.Certificate[0]...)
				copy(der[int(at)%len(der):], data)
				cert.Certificate = [][]byte{der}
			}
			proto := "http/1.1"
			if http2 {
				proto = "h2"
			}
			c, cut := s.shake(ct.Addr(5), cert, int(records), proto)
			var to io.Writer = cut.Conn
			if len(cut.kept) == 0 && records > 0 {
				cut.resume()
				to = c
			}
			go func() { _, _ = to.Write(data) }() // the server may have hung up
			synctest.Wait()
			proven := kind == member && records == afterFinished
			if _, known := s.count(); !proven && (known > 0 || s.left.Load() > 0) {
				t.Errorf("a peer without a proof counts as a node: %d known, %d left", known, s.left.Load())
			}
			if err := s.callAsMaster(); err != nil {
				t.Errorf("the master's call: %v", err)
			}
			time.Sleep(2 * DefaultLimits.Idle) // why-sleep: virtual time
			if n := len(s.conns.listConnections()); n > 0 {
				t.Errorf("%d connections are still open", n)
			}
			for _, e := range s.logs.FilterMessageSnippet("panic").All() {
				t.Error(e.Message, e.ContextMap())
			}
		})
	})
}
