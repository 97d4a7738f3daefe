package rpc

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/pki"
)

// Daemon is one of the two daemons that serve calls on a node.
type Daemon uint8

// The daemons that a Client can call.
const (
	Noded Daemon = iota
	Masterd
)

// String returns the daemon's name.
func (d Daemon) String() string {
	if d == Masterd {
		return "masterd"
	}
	return "noded"
}

// Target is the server to call. If Node is set, the client takes the server's address and expected
// certificate from the map and the roster. Otherwise it connects to Addr, verifies the server with
// Expect, and opens a new connection for each call.
type Target struct {
	Node   cluster.NodeID
	Daemon Daemon

	Addr   netip.AddrPort
	Expect func(tls.ConnectionState) error
}

// ClientConfig configures a Client. Its functions must not block.
type ClientConfig struct {
	// Certificate returns the client certificate. If it is nil or returns nil, calls are made without a
	// certificate.
	Certificate func() (*tls.Certificate, error)

	// Roots returns the trusted CAs. It is required for calls that set Target.Node.
	Roots func() *pki.Roots

	// View returns the current map and roster. It is required for calls that set Target.Node.
	View func() *candmap.View

	// Hints returns additional addresses that the local administrator has given for a node. They are
	// tried first, and the server is authenticated as at any other address. Hints may be nil.
	Hints func(cluster.NodeID) []netip.Addr

	// OnBehind is called when a node refuses a call because that node's map is too old. OnBehind should
	// send the current map to the node. The refused call is then retried once. If OnBehind is nil,
	// there is no retry.
	OnBehind func(ctx context.Context, to Target) error

	// LocalAddr is the source address for connections to servers of the same IP family. If it is zero,
	// the system chooses.
	LocalAddr netip.Addr

	// Dial opens a connection. If it is nil, plain TCP is used.
	Dial func(ctx context.Context, from netip.Addr, to netip.AddrPort) (net.Conn, error)

	// DialTimeout limits the total time for trying all addresses of a node. Zero means 5 seconds.
	DialTimeout time.Duration

	Log *zap.Logger      // nil disables logging
	Now func() time.Time // nil means time.Now

	// NoSecrets declares that this client's requests and replies contain no secrets, so that it can use
	// a cheaper TLS key exchange.
	NoSecrets bool

	// Instance is the random ID of the calling noded process. It is sent with each call unless it is
	// zero.
	Instance cluster.UUID

	// ReplyBuffer is the number of bytes of a reply that the client receives before the caller reads them.
	// Zero means the default of net/http, which is several megabytes.
	ReplyBuffer int
}

const defaultDialTimeout = 5 * time.Second

// Client calls other daemons. It keeps one connection to each open.
type Client struct {
	cfg       ClientConfig
	transport *http.Transport
	ctx       context.Context // cancelled by Close, which aborts dials in progress
	cancel    context.CancelFunc

	mu     sync.Mutex
	closed bool
	peers  map[peerKey]*peer
	dials  sync.WaitGroup
}

type peerKey struct {
	node   cluster.NodeID
	daemon Daemon
}

// NewClient returns a new Client. Call Close to release its connections.
func NewClient(cfg ClientConfig) (*Client, error) {
	if cfg.Roots == nil {
		cfg.Roots = func() *pki.Roots { return nil }
	}
	if cfg.View == nil {
		cfg.View = func() *candmap.View { return nil }
	}
	if cfg.Hints == nil {
		cfg.Hints = func(cluster.NodeID) []netip.Addr { return nil }
	}

	if cfg.LocalAddr.IsValid() && (cfg.LocalAddr.IsUnspecified() || cfg.LocalAddr.Is4In6()) {
		return nil, fmt.Errorf("make RPC client: local address %s: want the IPv4 or IPv6 address of a node", cfg.LocalAddr)
	}

	if cfg.Dial == nil {
		cfg.Dial = dialTCP
	}
	if cfg.DialTimeout == 0 {
		cfg.DialTimeout = defaultDialTimeout
	}
	if cfg.Log == nil {
		cfg.Log = zap.NewNop()
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}

	c := &Client{cfg: cfg, transport: newTransport(), peers: map[peerKey]*peer{}}
	c.transport.HTTP2.MaxReceiveBufferPerStream = cfg.ReplyBuffer
	c.transport.HTTP2.MaxReadFrameSize = cfg.ReplyBuffer
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c, nil
}

// Close closes all connections; calls in flight fail.
func (c *Client) Close() error {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.cancel()
	c.dials.Wait()
	for _, p := range c.listPeers() {
		p.drop()
	}
	return nil
}

func (c *Client) listPeers() []*peer {
	c.mu.Lock()
	defer c.mu.Unlock()
	list := make([]*peer, 0, len(c.peers))
	for _, p := range c.peers {
		list = append(list, p)
	}
	return list
}

// Recheck closes the connections to servers whose certificate or key is not in the current map or
// roster. Each call makes the same check for its own connection, but Recheck also covers idle
// connections.
func (c *Client) Recheck() {
	view := c.cfg.View()
	for _, p := range c.listPeers() {
		p.recheck(view)
	}
}

func (c *Client) findPeer(key peerKey) *peer {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.peers[key]
	if p == nil {
		p = &peer{client: c, key: key, host: key.node.String()}
		c.peers[key] = p
	}
	return p
}

// Call calls the method m on the given server, and decodes the reply into resp. arg is the value of the
// variable in the method's path, or of the method's query parameter. req may be nil, a []byte or
// io.Reader for a raw body, or any other value to send as JSON. resp may be nil, a *[]byte, io.Writer
// or ReplyReader for a raw reply, or a pointer to decode JSON into.
//
// An error from the node carries an error code and the node's name. If the node cannot be reached, the
// code is CodeUnavailable. If the connection turns out to be dead, Call retries once; all methods are
// safe to repeat. There is no such retry if req is an io.Reader, or if the server is given by
// Target.Addr.
func (c *Client) Call(ctx context.Context, to Target, m Method, arg string, req, resp any) error {
	// Turn a panic into an error, so that a malformed reply from one node fails only this call.
	return task.Contain(func() error { return c.call(ctx, to, m, arg, req, resp) })
}

func (c *Client) call(ctx context.Context, to Target, m Method, arg string, req, resp any) error {
	if m.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = slack.WithTimeout(ctx, m.Timeout)
		defer cancel()
	}

	out, err := newOutgoing(ctx, &m, arg, req, resp)
	if err != nil {
		return fmt.Errorf("call %s: %w", m.Name, err)
	}
	out.instance = c.cfg.Instance
	if m.Mutating {
		out.stamp = c.chooseStamp(ctx)
	}

	err = c.send(ctx, to, out)
	if c.cfg.OnBehind == nil || !isNodeBehind(err, out.stamp) || !out.isRepeatable() {
		return err
	}
	if berr := c.cfg.OnBehind(ctx, to); berr != nil {
		return fmt.Errorf("%w; delivering the map failed too: %w", err, berr)
	}
	return c.send(ctx, to, out)
}

// chooseStamp returns the Stamp (map version and raft term) for a mutating call. It uses the one that
// WithStamp put into ctx, or else builds one from the current map, with term 0.
func (c *Client) chooseStamp(ctx context.Context) Stamp {
	if s, ok := ctx.Value(stampKey{}).(Stamp); ok {
		return s
	}
	var s Stamp
	if v := c.cfg.View(); v != nil {
		s.Version = v.At()
	}
	return s
}

func (c *Client) send(ctx context.Context, to Target, out *outgoing) error {
	if to.Node.IsZero() {
		return c.sendOnce(ctx, to, out)
	}

	p := c.findPeer(peerKey{to.Node, to.Daemon})
	for again := false; ; again = true {
		l, reused, err := p.acquire(ctx)
		if err != nil {
			return wrapCallError(p.name(), err)
		}

		if err := l.checkExpiry(p.key.daemon, out.method, c.cfg.Now()); err != nil {
			// Discard a reused connection, because the server may have renewed its certificate since
			// the handshake.
			p.release(l, reused)
			if reused && !again {
				continue
			}
			return wrapCallError(p.name(), err)
		}

		failed, err := l.send(ctx, p, out)
		p.release(l, failed)

		var coded *cluster.Error
		if err != nil && !again && ctx.Err() == nil && out.isRepeatable() && c.usedOldCertificate(l, err) {
			continue
		}
		if err == nil || errors.As(err, &coded) {
			return err
		}

		// Retry once after a connection failure, even if the connection was new: the server closes it
		// when this node's access tier changes.
		if again || !failed || ctx.Err() != nil || !out.isRepeatable() {
			return wrapCallError(p.name(), err)
		}
	}
}

// usedOldCertificate reports whether err may be caused by an outdated client certificate on the
// connection l. When this node renews its certificate, the old one is revoked as soon as the new one is
// in use. The server then closes connections with the old certificate, or refuses their calls as
// unauthorized.
func (c *Client) usedOldCertificate(l *link, err error) bool {
	if coded, ok := errors.AsType[*cluster.Error](err); ok {
		switch coded.Code {
		case cluster.CodeNoCertificate, cluster.CodeNotInMap, cluster.CodeNotInRoster, cluster.CodeNotMaster:
		default:
			return false
		}
	}
	own, cerr := c.certificate()
	return cerr == nil && !bytes.Equal(l.own, leafOf(own))
}

// sendOnce sends a call to to.Addr over a new connection, which it closes afterwards.
func (c *Client) sendOnce(ctx context.Context, to Target, out *outgoing) error {
	if to.Expect == nil {
		return errors.New("call by address: no way to verify the server is given")
	}
	conn, err := c.DialAdmission(ctx, to.Addr, to.Expect)
	if err != nil {
		return err
	}
	defer conn.Close()
	return conn.send(ctx, out)
}

// callError is the error for a call that got no reply. It wraps both a cluster.Error, which has the
// error code, and the underlying cause.
type callError struct {
	coded *cluster.Error
	cause error
}

// Error implements error.
func (e *callError) Error() string { return e.coded.Error() }

// Unwrap returns the cluster.Error and the underlying cause.
func (e *callError) Unwrap() []error { return []error{e.coded, e.cause} }

// wrapCallError wraps err with the name of the node that could not be called, and with the code
// CodeUnavailable. If err already has a code, as when the server had the wrong identity, that code is
// kept.
func wrapCallError(node string, err error) error {
	e := cluster.Errorf(cluster.CodeUnavailable, "%v", err)
	if coded, ok := errors.AsType[*cluster.Error](err); ok {
		c := *coded
		e = &c
	}
	if e.Node == "" {
		e.Node = node
	}
	return &callError{e, err}
}
