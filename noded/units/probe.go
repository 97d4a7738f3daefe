package units

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"syscall"
)

// This file finds out which certificate a TLS server on this machine presents, and which CAs it accepts
// for client certificates. It sends no certificate and no application data.

// ProbeTarget is the TLS server to probe.
type ProbeTarget struct {
	Address netip.AddrPort `json:"address"`
	Name    string         `json:"name"` // server name to send with SNI
}

// ProbeResult holds what a probed server sent during the TLS handshake.
type ProbeResult struct {
	Answered    bool // the server completed or refused the handshake, or spoke another protocol
	Certificate *x509.Certificate
	Requested   [][]byte // DER subjects of the CAs that the server accepts for client certificates

	// NoClientAuth is true if the handshake completed without a request for a client certificate. An
	// empty Requested does not show that, because a request need not list any CA.
	NoClientAuth bool
}

var errRequested = errors.New("the server asks for a client certificate")

// ProbeServer starts a TLS handshake with t, and aborts it if the server requests a client certificate.
// On error, r still holds whatever was received before the failure.
func ProbeServer(ctx context.Context, t ProbeTarget) (r ProbeResult, err error) {
	if !isLocalAddress(t.Address.Addr()) {
		return r, fmt.Errorf("%s is no address of this machine", t.Address.Addr())
	}

	dialer := tls.Dialer{Config: &tls.Config{
		ServerName:         t.Name,
		MinVersion:         tls.VersionTLS12,
		InsecureSkipVerify: true, // the certificate is reported, not trusted
		VerifyConnection: func(s tls.ConnectionState) error {
			r.Certificate = s.PeerCertificates[0]
			return nil
		},
		GetClientCertificate: func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			r.Requested = request.AcceptableCAs
			return nil, errRequested
		},
	}}

	switch conn, err := dialer.DialContext(ctx, "tcp", t.Address.String()); {
	case err == nil:
		r.NoClientAuth = true
		_ = conn.Close() // no data was written, so ignore errors
	case !errors.Is(err, errRequested):
		r.Answered = ctx.Err() == nil && !isTransportError(err)
		return r, err
	}

	r.Answered = true
	return r, nil
}

// isTransportError reports whether err is a network failure rather than a reply from the server. That
// includes a connection that is accepted and then closed, as by a proxy whose backend is down.
func isTransportError(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || os.IsTimeout(err) || errors.As(err, new(syscall.Errno))
}

func isLocalAddress(address netip.Addr) bool {
	own, _ := net.InterfaceAddrs() // on error, only loopback addresses are treated as local
	return address.IsLoopback() || slices.ContainsFunc(own, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(address.AsSlice())
	})
}
