// Package handshake finds out which certificate a TLS server of this machine presents, and which roots
// it accepts. It sends no certificate and no data.
package handshake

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

// Target is a server.
type Target struct {
	Address netip.AddrPort `json:"address"`
	Name    string         `json:"name"` // for SNI
}

// Result is what a server has sent.
type Result struct {
	Answered    bool // it has finished or refused the handshake, or has replied in another protocol
	Certificate *x509.Certificate
	Requested   [][]byte // the subjects in its request for a client certificate, in DER
}

var errRequested = errors.New("the server asks for a client certificate")

// ProbeServer runs a handshake up to the server's request for a certificate. With an error, the result
// has what came before it.
func ProbeServer(ctx context.Context, t Target) (r Result, err error) {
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
		_ = conn.Close() // nothing was written
	case !errors.Is(err, errRequested):
		r.Answered = ctx.Err() == nil && !isTransportError(err)
		return r, err
	}

	r.Answered = true
	return r, nil
}

// isTransportError includes a connection that was accepted and closed, as by a proxy without its service.
func isTransportError(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || os.IsTimeout(err) || errors.As(err, new(syscall.Errno))
}

func isLocalAddress(address netip.Addr) bool {
	own, _ := net.InterfaceAddrs() // then only loopback is known
	return address.IsLoopback() || slices.ContainsFunc(own, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(address.AsSlice())
	})
}
