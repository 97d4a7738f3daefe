package chaos

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"syscall"
	"time"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
)

// callLimit bounds one call to masterd, which may be stopped.
const callLimit = 15 * time.Second

// The user of the remote API.
const remoteUser, remotePassword = "portal", "a password for tests"

// request is a call of the remote API.
type request struct {
	verb, path string
	id         string
	again      bool // an earlier attempt may have been carried out
	remote     bool // by remoteUser over HTTPS, instead of by root on the socket
	in, out    any
}

// refusal is an answer that says no, or no answer.
type refusal struct {
	code   cluster.Code
	text   string
	unsure bool // the request may have been carried out
}

// Error implements error.
func (r *refusal) Error() string { return fmt.Sprintf("%s: %s", r.code, r.text) }

// passes reports whether the same request may succeed later, or on another node.
func (r *refusal) passes() bool {
	switch r.code {
	case cluster.CodeUnavailable, cluster.CodeNotMaster, cluster.CodeNoQuorum, cluster.CodeNoMap, cluster.CodeInternal:
		return true
	}
	return false
}

// call makes one attempt on one node. A *refusal says what went wrong.
func call(ctx context.Context, n Node, r request) *refusal {
	ctx, cancel := context.WithTimeout(ctx, callLimit)
	defer cancel()
	text, err := json.Marshal(r.in)
	if err != nil {
		return &refusal{cluster.CodeBadFormat, err.Error(), false}
	}
	if r.in == nil {
		text = nil
	}
	q, err := http.NewRequestWithContext(ctx, r.verb, "http://masterd"+r.path, bytes.NewReader(text))
	if err != nil {
		return &refusal{cluster.CodeBadFormat, err.Error(), false}
	}
	q.Header.Set("Content-Type", "application/json")
	q.Header.Set(rpc.RequestIDHeader, r.id)
	if r.again {
		q.Header.Set(wire.RepeatedHeader, "1")
	}
	dial := n.DialMasterd
	if r.remote {
		q.SetBasicAuth(remoteUser, remotePassword)
		dial = func(ctx context.Context) (net.Conn, error) { return dialRemote(ctx, n) }
	}
	c := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) },
	}}
	answer, err := c.Do(q)
	if err != nil {
		never := errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ENETDOWN)
		return &refusal{cluster.CodeUnavailable, err.Error(), !never}
	}
	defer answer.Body.Close()
	return read(answer, r.out)
}

// dialRemote connects to the HTTPS port of a node's remote API.
func dialRemote(ctx context.Context, n Node) (net.Conn, error) {
	at := n.Machine()
	authority, err := os.ReadFile(paths.Layout{Root: at.Root}.CACert())
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority)
	conn, err := n.Dial(ctx, netip.AddrPortFrom(netip.MustParseAddr(at.Address), cluster.DefaultPorts.RAPI))
	if err != nil {
		return nil, err
	}
	return tls.Client(conn, &tls.Config{RootCAs: roots, ServerName: at.Address}), nil
}

func read(answer *http.Response, out any) *refusal {
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		return &refusal{cluster.CodeUnavailable, err.Error(), true}
	}
	if answer.StatusCode != http.StatusOK {
		var e wire.Error
		if json.Unmarshal(text, &e) != nil || e.Reason == "" {
			return &refusal{cluster.CodeInternal, fmt.Sprintf("status %d: %.200s", answer.StatusCode, text), true}
		}
		return &refusal{e.Reason, e.Message, e.Unsure || e.Reason == cluster.CodeNoQuorum || e.Reason == cluster.CodeInternal}
	}
	if out == nil {
		return nil
	}
	if err := json.Unmarshal(text, out); err != nil {
		return &refusal{cluster.CodeBadFormat, err.Error(), true}
	}
	return nil
}
