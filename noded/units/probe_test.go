package units

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http/httptest"
	"net/netip"
	"reflect"
	"testing"
)

// probeFunction probes a server that handles one connection, and may end the probe's time.
func probeFunction(t *testing.T, serve func(c net.Conn, expire func())) (ProbeResult, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() {
		if c, err := l.Accept(); err == nil {
			defer c.Close()
			serve(c, cancel)
			_, _ = io.Copy(io.Discard, c)
		}
	}()
	return ProbeServer(ctx, ProbeTarget{Address: netip.MustParseAddrPort(l.Addr().String())})
}

func TestCertificateAndRoots(t *testing.T) {
	model, roots := httptest.NewTLSServer(nil), x509.NewCertPool()
	model.Close()
	roots.AddCert(model.Certificate())
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		for auth, want := range map[tls.ClientAuthType][][]byte{tls.NoClientCert: nil, tls.RequireAndVerifyClientCert: {model.Certificate().RawSubject}} {
			r, err := probeFunction(t, func(c net.Conn, _ func()) {
				_ = tls.Server(c, &tls.Config{Certificates: model.TLS.Certificates, MaxVersion: version, ClientAuth: auth, ClientCAs: roots}).Handshake()
			})
			if err != nil || !r.Answered || !r.Certificate.Equal(model.Certificate()) || !reflect.DeepEqual(r.Requested, want) {
				t.Errorf("%s, %s: %+v, %v", tls.VersionName(version), auth, r, err)
			}
		}
	}
}

// A request that lists no CA, or that the client may decline, is still a request.
func TestNoClientAuth(t *testing.T) {
	model := httptest.NewTLSServer(nil)
	model.Close()
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		for _, auth := range []tls.ClientAuthType{tls.NoClientCert, tls.RequestClientCert, tls.VerifyClientCertIfGiven, tls.RequireAnyClientCert} {
			r, err := probeFunction(t, func(c net.Conn, _ func()) {
				_ = tls.Server(c, &tls.Config{Certificates: model.TLS.Certificates, MaxVersion: version, ClientAuth: auth}).Handshake()
			})
			if want := auth == tls.NoClientCert; err != nil || r.NoClientAuth != want {
				t.Errorf("%s, %s: got %v (%v), want %v", tls.VersionName(version), auth, r.NoClientAuth, err, want)
			}
		}
	}
}

func TestServerWithoutCertificate(t *testing.T) {
	for name, c := range map[string]struct {
		serve    func(net.Conn, func())
		answered bool
	}{
		"speaks SMTP": {func(c net.Conn, _ func()) { _, _ = io.WriteString(c, "220 ready\r\n") }, true},
		"refuses":     {func(c net.Conn, _ func()) { _ = tls.Server(c, new(tls.Config)).Handshake() }, true},
		"closes":      {func(c net.Conn, _ func()) { _ = c.Close() }, false},
		"hangs":       {func(_ net.Conn, expire func()) { expire() }, false},
	} {
		if r, err := probeFunction(t, c.serve); err == nil || r.Certificate != nil || r.NoClientAuth || r.Answered != c.answered {
			t.Errorf("%s: %+v, %v", name, r, err)
		}
	}
	if isLocalAddress(netip.MustParseAddr("2001:db8::7")) {
		t.Error("an address of another machine counts as local")
	}
}
