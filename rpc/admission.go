package rpc

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"net/netip"

	"rolekey/internal/slack"
)

// AdmissionConn is a single connection to a server, for a caller that has not joined the cluster yet.
// The connection's TLS state provides the server's certificate and the exporter value (RFC 8446 §7.5).
// The caller uses that value when it proves that it has the join token, so that the proof is valid only
// on this connection.
type AdmissionConn struct {
	state tls.ConnectionState
	cc    *http.ClientConn
	addr  netip.AddrPort
}

// DialAdmission opens a connection to the given address. The callback verifies the server during the
// handshake. If the callback is nil, any server is accepted. The caller must then check
// AdmissionConn.State before sending anything secret or trusting a reply.
func (c *Client) DialAdmission(ctx context.Context, to netip.AddrPort, expect func(tls.ConnectionState) error) (*AdmissionConn, error) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.DialTimeout)
	defer cancel()
	a, err := c.dialForJoin(ctx, to, expect)
	if err != nil {
		return nil, wrapCallError(to.String(), fmt.Errorf("connect to %s: %w", to, err))
	}
	return a, nil
}

func (c *Client) dialForJoin(ctx context.Context, to netip.AddrPort, expect func(tls.ConnectionState) error) (*AdmissionConn, error) {
	own, err := c.certificate()
	if err != nil {
		return nil, err
	}

	raw, err := c.dialRaw(ctx, to)
	if err != nil {
		return nil, err
	}
	conn, err := c.handshake(ctx, raw, own, expect)
	if err != nil {
		return nil, err
	}

	cc, err := c.startHTTP2(ctx, conn, to.Addr().WithZone("").String())
	if err != nil {
		raw.abort()
		return nil, err
	}
	return &AdmissionConn{state: conn.ConnectionState(), cc: cc, addr: to}, nil
}

// State returns the state of the connection's TLS.
func (a *AdmissionConn) State() tls.ConnectionState { return a.state }

// Call makes a call on this connection, as Client.Call does.
func (a *AdmissionConn) Call(ctx context.Context, m Method, arg string, req, resp any) error {
	ctx, cancel := slack.WithTimeout(ctx, m.Timeout)
	defer cancel()
	out, err := newOutgoing(ctx, &m, arg, req, resp)
	if err != nil {
		return fmt.Errorf("call %s: %w", m.Name, err)
	}
	return a.send(ctx, out)
}

func (a *AdmissionConn) send(ctx context.Context, out *outgoing) error {
	answered, err := out.exchange(ctx, a.cc, a.addr.String(), a.addr.String())
	if answered || err == nil {
		return err
	}
	return wrapCallError(a.addr.String(), err)
}

// Close closes the connection.
func (a *AdmissionConn) Close() error {
	if err := a.cc.Close(); err != nil {
		return fmt.Errorf("close connection to %s: %w", a.addr, err)
	}
	return nil
}
