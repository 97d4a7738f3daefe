package client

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
	"rolekey/tools/console"
)

// ElectionLimit is how long a client that is looking for the master waits for one to be elected. Tests
// shorten it.
var ElectionLimit = 30 * time.Second

// Tunnel connects to masterd's socket on the current master.
type Tunnel interface {
	Dial(ctx context.Context) (net.Conn, error)
	// MayPrompt reports whether Dial may prompt the user, for example for a password.
	MayPrompt() bool
	// GetMaster returns the name of the master that Dial has last logged in to, or "" if it is not known.
	GetMaster() cluster.Name
}

// DialFunc is a Tunnel that never prompts, and does not know the master's name.
type DialFunc func(ctx context.Context) (net.Conn, error)

// Dial implements Tunnel.
func (f DialFunc) Dial(ctx context.Context) (net.Conn, error) { return f(ctx) }

// MayPrompt implements Tunnel.
func (DialFunc) MayPrompt() bool { return false }

// GetMaster implements Tunnel.
func (DialFunc) GetMaster() cluster.Name { return "" }

// TunnelError reports that the master could not be reached, either through a Tunnel or at the
// master_url that another candidate supplied. The request was not sent.
type TunnelError struct{ Cause error }

// Error implements error.
func (e *TunnelError) Error() string { return e.Cause.Error() }

// Unwrap returns the cause for errors.As.
func (e *TunnelError) Unwrap() error { return e.Cause }

// NewTunneled returns a client that sends its requests to the current master through t. The
// parameter here is the client of this machine's daemons, or nil if the command must not use them.
func NewTunneled(at paths.Layout, t Tunnel, here *Client) *Client {
	c := &Client{Layout: at, base: "http://masterd", tunnel: t, here: here, follows: true}
	transport := c.newSocketTransport()
	if c.mayPrompt() {
		// Concurrent requests would each start a login, whose prompt could still be open when the first
		// connection has served them all and the command prints its result.
		transport.MaxConnsPerHost = 1
	}
	c.http.Transport = transport
	return c
}

// mayPrompt reports whether a new connection may need an answer from the user.
func (c *Client) mayPrompt() bool {
	return c.tunnel != nil && c.tunnel.MayPrompt()
}

// FollowMaster makes a client of the remote API send all requests to the current master.
func (c *Client) FollowMaster() error {
	if !c.hasCA {
		return console.UsageErrorf("--on-master goes on to another server only if your own CA certificate verifies it, not the system's.\n" +
			"hint: keep both certificates that gnt-cluster admin add printed in the file of --cert, or set ca in the profile")
	}
	c.follows = true
	return nil
}

// FollowsMaster reports whether the client sends its requests to the current master.
func (c *Client) FollowsMaster() bool { return c.follows }

// CheckSendable returns an error if input contains a private key and the client would forward it to the
// master (--on-master or --via).
func (c *Client) CheckSendable(input []byte) error {
	if c.follows && recipients.HoldsPrivateKey(input) {
		return console.UsageErrorf("The input holds a private key, which --on-master and --via do not send; nothing was changed.\n" +
			"hint: if the cluster is to have this key, log in to the master and run the command there")
	}
	return nil
}

// checkRequestSendable applies CheckSendable to the path and the JSON body of a request. It cannot
// detect a private key in a []byte field, because JSON encodes those in base64.
func (c *Client) checkRequestSendable(path string, in any) error {
	if !c.follows {
		return nil
	}
	body, _ := json.Marshal(in) // encodeRequest reports the error
	defer clear(body)
	return cmp.Or(c.CheckSendable([]byte(path)), c.CheckSendable(body))
}

// mayBeOutsideCluster reports whether this machine may be outside the cluster that the client calls, so that the
// local daemons must not be used.
func (c *Client) mayBeOutsideCluster() bool { return c.remote || (c.tunnel != nil && c.here == nil) }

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

// sendToMaster makes one attempt to send r to the current master. The error is retryable if a newly
// elected master might accept the request.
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

	// Any candidate can answer a plain read, and "unavailable" may concern a node that is down. A new
	// search for the master would only prompt the user at each retry.
	keepsConnection := c.mayPrompt() && r.allowUnconfirmed && cluster.CodeOf(err) == cluster.CodeUnavailable
	if err = classifyRefusal(r, err); IsRetryable(err) && !keepsConnection {
		c.located.Store(false)
		c.Disconnect()
	}

	if c.remote && cluster.CodeOf(err) == cluster.CodeForbidden {
		return addViaHint(err)
	}
	return err
}

// readHere tries a GET request on the local masterd instead of the tunnel, and reports whether that
// succeeded. It is the fallback for a command that has reached one master but cannot reach the next
// master. The command can then track its job at least as far as it could without the tunnel.
func (c *Client) readHere(ctx context.Context, r Request) bool {
	r.allowUnconfirmed = false
	answered := c.here != nil && r.Method == http.MethodGet && c.answered.Load() && c.here.send(ctx, &r) == nil
	c.cutOff.Store(answered)
	return answered
}

// notActiveMasterError wraps an error response from a node that is not the active master.
type notActiveMasterError struct {
	error
	body wire.Error
}

// Unwrap returns the cause for errors.As.
func (e *notActiveMasterError) Unwrap() error { return e.error }

// classifyRefusal decides whether to retry after a refusal by a node that is not the master (a
// notActiveMasterError). It makes the error retryable if the request was certainly not executed, or if
// the next master can find out whether the request was executed. Other errors are returned unchanged.
func classifyRefusal(r *Request, err error) error {
	var refused *notActiveMasterError
	if !errors.As(err, &refused) {
		return err
	}
	unsure := refused.body.Unsure || refused.body.Reason == cluster.CodeNoQuorum
	if refused.body.Reason == cluster.CodeNoQuorum && !r.isExecutedAtMostOnce() {
		// Repeating the request is not safe. err already tells the user what is known about the
		// outcome.
		return err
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
