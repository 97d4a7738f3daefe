package apiclient

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/recipients"
	"rolekey/internal/paths"
	"rolekey/masterd/rapi/wire"
)

// ElectionLimit is how long a client that follows the master waits for one. Tests use a shorter time.
var ElectionLimit = 30 * time.Second

// Tunnel connects to masterd's socket on the current master.
type Tunnel interface {
	Dial(ctx context.Context) (net.Conn, error)
}

// TunnelError says why the master was not reached, by a Tunnel or by master_url. No request was sent.
type TunnelError struct{ Cause error }

// Error implements error.
func (e *TunnelError) Error() string { return e.Cause.Error() }

// Unwrap returns the cause for errors.As.
func (e *TunnelError) Unwrap() error { return e.Cause }

// NewTunneled returns a client that follows the master through a tunnel. here is the client of this
// machine's daemons; nil means that the command must not use them.
func NewTunneled(at paths.Layout, t Tunnel, here *Client) *Client {
	c := &Client{Layout: at, base: "http://masterd", tunnel: t, here: here, follows: true}
	c.http.Transport = c.newSocketTransport()
	return c
}

// FollowMaster makes a client of the remote API send all requests to the current master.
func (c *Client) FollowMaster() error {
	if !c.hasCA {
		return usageErrorf("--on-master goes on to another server only if your own CA certificate verifies it, not the system's.\n" +
			"hint: keep both certificates that gnt-cluster admin add printed in the file of --cert, or set ca in the profile")
	}
	c.follows = true
	return nil
}

// FollowsMaster reports whether the client sends its requests to the current master.
func (c *Client) FollowsMaster() bool { return c.follows }

// CheckSendable refuses input that holds a private key, if the client follows the master.
func (c *Client) CheckSendable(input []byte) error {
	if c.follows && recipients.HoldsPrivateKey(input) {
		return usageErrorf("The input holds a private key, which --on-master and --via do not send; nothing was changed.\n" +
			"hint: if the cluster is to have this key, log in to the master and run the command there")
	}
	return nil
}

// checkRequestSendable is CheckSendable for the texts of a request. It does not see into bytes, which
// JSON has in base64.
func (c *Client) checkRequestSendable(path string, in any) error {
	if !c.follows {
		return nil
	}
	body, _ := json.Marshal(in) // encodeRequest reports the error
	defer clear(body)
	return cmp.Or(c.CheckSendable([]byte(path)), c.CheckSendable(body))
}

// isAway reports whether this machine may belong to another cluster than the one that is called.
func (c *Client) isAway() bool { return c.remote || (c.tunnel != nil && c.here == nil) }

// dialMasterd connects to the socket of masterd: through the tunnel, or on this machine.
func (c *Client) dialMasterd(ctx context.Context) (net.Conn, error) {
	if c.tunnel == nil {
		return c.dialLocal(ctx, c.Layout.MasterdSock())
	}
	conn, err := c.tunnel.Dial(ctx)
	if err != nil {
		return nil, &TunnelError{err}
	}
	return conn, nil
}

// sendToMaster makes a request once. If the next master may accept it, the error is retryable.
func (c *Client) sendToMaster(ctx context.Context, r *Request) error {
	if c.remote && !c.located.Load() {
		if err := c.locateMaster(ctx); err != nil {
			return err
		}
	}
	if c.cutOff.Load() && c.readHere(ctx, *r) {
		return nil
	}
	err := c.send(ctx, r)
	if errors.As(err, new(*TunnelError)) && c.readHere(ctx, *r) {
		return nil
	}
	if err = classifyRefusal(r, err); IsRetryable(err) {
		c.located.Store(false)
		c.http.CloseIdleConnections()
	}
	if c.remote && cluster.CodeOf(err) == cluster.CodeForbidden {
		return addViaHint(err)
	}
	return err
}

// readHere lets this node answer a read, and reports whether it has. A command that has reached a master
// and cannot reach the next thus follows its job at least as far as without the tunnel.
func (c *Client) readHere(ctx context.Context, r Request) bool {
	r.allowUnconfirmed = false
	answered := c.here != nil && r.Method == http.MethodGet && c.answered.Load() && c.here.send(ctx, &r) == nil
	c.cutOff.Store(answered)
	return answered
}

// officeError is a refusal by a node that is not the master in office.
type officeError struct {
	error
	body wire.Error
}

// Unwrap returns the cause for errors.As.
func (e *officeError) Unwrap() error { return e.error }

// classifyRefusal makes an officeError retryable if the request has certainly not been carried out,
// or if the next master can tell whether it has.
func classifyRefusal(r *Request, err error) error {
	var refused *officeError
	if !errors.As(err, &refused) {
		return err
	}
	unsure := refused.body.Unsure || refused.body.Reason == cluster.CodeNoQuorum
	if refused.body.Reason == cluster.CodeNoQuorum && !r.isExecutedAtMostOnce() {
		return err // it says what is known
	}
	return &retryableError{err, ElectionLimit, unsure}
}

func addViaHint(err error) error {
	var e *cluster.Error
	if !errors.As(err, &e) || e.Hint != "" {
		return err
	}
	return e.WithHint("--on-master gives a certificate no further permission; with --via HOST the command runs as root, over your SSH login")
}
