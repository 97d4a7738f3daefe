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

// The daemons.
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

// Target is the server to call. If Node is set, the map and the roster say where it
// is and which certificate it must have. Otherwise Addr and Expect do, and each
// call has its own connection.
type Target struct {
	Node   cluster.NodeID
	Daemon Daemon

	Addr   netip.AddrPort
	Expect func(tls.ConnectionState) error
}

// ClientConfig is what a Client needs. The functions must not block.
type ClientConfig struct {
	Certificate func() (*tls.Certificate, error) // nil, or a nil result: call without one
	Roots       func() *pki.Roots                // needed to call nodes
	View        func() *candmap.View             // in force now; needed to call nodes
	// Hints returns the addresses that local root has given for a node. They are tried first, and
	// authenticate nothing. It may be nil.
	Hints       func(cluster.NodeID) []netip.Addr
	Term        func() uint64                                                                   // stamps mutating calls; nil: only WithStamp does
	OnBehind    func(ctx context.Context, to Target) error                                      // delivers the map to a node that is behind; nil: no second try
	LocalAddr   netip.Addr                                                                      // to call from, where the family fits; zero: any
	Dial        func(ctx context.Context, from netip.Addr, to netip.AddrPort) (net.Conn, error) // nil: TCP
	DialTimeout time.Duration                                                                   // of all addresses of a node together; zero: 5 s
	Log         *zap.Logger                                                                     // nil: none
	Now         func() time.Time                                                                // nil: time.Now
	// NoSecrets says that no call and no reply has a secret, so the cheapest key exchange will do.
	NoSecrets bool
	Instance  cluster.UUID // of the noded that calls; zero: none
}

const defaultDialTimeout = 5 * time.Second

// Client calls other daemons. It keeps one connection to each open.
type Client struct {
	cfg       ClientConfig
	transport *http.Transport
	ctx       context.Context // ends dials at Close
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

// NewClient makes a client. Close ends it.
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

// Recheck closes the connections to servers that the current view no longer
// confirms. Each call checks that, too; Recheck also closes idle connections.
func (c *Client) Recheck() {
	view := c.cfg.View()
	for _, p := range c.listPeers() {
		p.recheck(view)
	}
}

// Forget closes the connections to a node.
func (c *Client) Forget(node cluster.NodeID) {
	c.mu.Lock()
	var gone []*peer
	for key, p := range c.peers {
		if key.node == node {
			gone = append(gone, p)
			delete(c.peers, key)
		}
	}
	c.mu.Unlock()
	for _, p := range gone {
		p.drop()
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

// Call makes a call and decodes the answer into resp. req is nil, []byte or
// io.Reader for raw bodies, or anything else for JSON. resp is nil, *[]byte or
// io.Writer for raw answers, or a pointer for JSON. arg is the variable in the
// path, or the method's query parameter.
//
// An error from the node carries its code and name. If the node cannot be reached,
// the code is CodeUnavailable. If the connection turns out to be dead, Call repeats
// the call once; all methods can be repeated.
func (c *Client) Call(ctx context.Context, to Target, m Method, arg string, req, resp any) error {
	// Whatever a node answers, only the call to that node fails.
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

// chooseStamp returns the stamp of an order: the context's, or one from the current view
// and term.
func (c *Client) chooseStamp(ctx context.Context) Stamp {
	if s, ok := ctx.Value(stampKey{}).(Stamp); ok {
		return s
	}
	var s Stamp
	if v := c.cfg.View(); v != nil {
		s.Version = v.At()
	}
	if c.cfg.Term != nil {
		s.Term = c.cfg.Term()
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
			p.release(l, reused) // the server may have replaced its certificate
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

		// Even a new connection may end, because the server closes it when this node's tier changes.
		if again || !failed || ctx.Err() != nil || !out.isRepeatable() {
			return wrapCallError(p.name(), err)
		}
	}
}

// usedOldCertificate reports whether a call may have failed because this node showed a
// certificate that it has replaced since. The server then refuses the call as from
// a stranger, or closes the connection: a renewal retires the old certificate as
// soon as the new one is in use.
func (c *Client) usedOldCertificate(l *link, err error) bool {
	var coded *cluster.Error
	if errors.As(err, &coded) {
		switch coded.Code {
		case cluster.CodeNoCertificate, cluster.CodeNotInMap, cluster.CodeNotInRoster, cluster.CodeNotMaster:
		default:
			return false
		}
	}
	own, cerr := c.certificate()
	return cerr == nil && !bytes.Equal(l.own, leafOf(own))
}

// sendOnce calls an address over a connection of its own.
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

// callError is the error of a call without an answer. It combines the coded error
// and its cause.
type callError struct {
	coded *cluster.Error
	cause error
}

// Error implements error.
func (e *callError) Error() string { return e.coded.Error() }

// Unwrap returns both errors.
func (e *callError) Unwrap() []error { return []error{e.coded, e.cause} }

// wrapCallError adds the name of the node that could not be called. An error that has
// a code already, such as that of an impostor, keeps it.
func wrapCallError(node string, err error) error {
	e := cluster.Errorf(cluster.CodeUnavailable, "%v", err)
	var coded *cluster.Error
	if errors.As(err, &coded) {
		c := *coded
		e = &c
	}
	if e.Node == "" {
		e.Node = node
	}
	return &callError{e, err}
}
