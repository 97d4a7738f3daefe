package rpc

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
)

// peer is a daemon that this client calls. It has at most one connection in use.
type peer struct {
	client *Client
	key    peerKey
	host   string

	mu    sync.Mutex
	cur   *link
	dial  *dialing      // the connection attempt in progress, or nil
	view  *candmap.View // the view from which addrs was computed
	addrs []netip.AddrPort
	good  int // index of the address that worked most recently
}

// dialing is an attempt to connect. Any number of calls can wait for it.
type dialing struct {
	done  chan struct{}
	moved chan struct{} // closed if the attempt is abandoned because the peer's addresses changed
	link  *link
	err   error // set before done is closed
}

// link is an open connection to a peer.
type link struct {
	cc           *http.ClientConn
	raw          *meter
	own          []byte // the client certificate sent in the handshake, in DER; empty if none
	server       Peer
	verifiedView atomic.Pointer[candmap.View] // the last view against which the server was verified

	calls   int  // number of calls in flight; guarded by peer.mu
	retired bool // if true, the link is closed when its last call ends; guarded by peer.mu
}

var errClosed = errors.New("client is closed")

// maxDials is the maximum number of connection attempts for one call. An attempt is repeated if, for
// example, the map changed while the connection was being opened.
const maxDials = 3

// acquire returns a connection for one call. reused is true if the connection was
// open before, and so may be dead.
func (p *peer) acquire(ctx context.Context) (l *link, reused bool, err error) {
	for range maxDials {
		l, d, err := p.linkOrDial()
		if l != nil || err != nil {
			return l, true, err
		}

		select {
		case <-d.done:
		case <-d.moved:
			continue
		case <-ctx.Done():
			return nil, false, context.Cause(ctx)
		}
		if d.err != nil {
			return nil, false, d.err
		}

		if p.reserveLink(d.link) {
			return d.link, false, nil
		}
	}

	return nil, false, errors.New("each new connection ended at once")
}

// reserveLink reports whether a call may use the newly opened link l, and if so increments l.calls. It
// verifies the server again, because the map may have changed since the handshake. It also checks that
// l uses this node's current certificate, because an earlier call may have started the dial with an
// older one.
func (p *peer) reserveLink(l *link) bool {
	own, err := p.client.certificate()
	view := p.client.cfg.View()
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil || p.cur != l || l.cc.Err() != nil || !bytes.Equal(l.own, leafOf(own)) || p.checkServer(l, view) != nil {
		return false
	}
	l.calls++
	return true
}

func (p *peer) linkOrDial() (*link, *dialing, error) {
	own, err := p.client.certificate()
	if err != nil {
		return nil, nil, err
	}
	view := p.client.cfg.View()

	p.mu.Lock()
	defer p.mu.Unlock()

	p.followAddresses(view)
	if l := p.cur; l != nil {
		if err := p.checkServer(l, view); err != nil {
			p.closeUnlisted(l, err)
		} else if l.cc.Err() != nil || !bytes.Equal(l.own, leafOf(own)) {
			p.retire(l)
		} else {
			l.calls++
			return l, nil, nil
		}
	}

	if p.dial == nil {
		d := &dialing{done: make(chan struct{}), moved: make(chan struct{})}
		if !p.client.goDial(func(ctx context.Context) { p.run(ctx, d, own) }) {
			return nil, nil, errClosed
		}
		p.dial = d
	}

	return nil, p.dial, nil
}

// followAddresses updates the peer's addresses from the view. If an address was removed,
// followAddresses retires the current connection and abandons any dial in progress. The connection or
// dial may be using the removed address, and calls would then hang until they time out.
func (p *peer) followAddresses(view *candmap.View) {
	if view == p.view {
		return
	}

	before := p.addrs
	p.view = view
	// Ignore the error: checkServer rejects a peer that the view does not list.
	p.addrs, _ = addressesOf(view, p.key, nil)
	if len(p.addrs) == 0 || !slices.ContainsFunc(before, func(a netip.AddrPort) bool { return !slices.Contains(p.addrs, a) }) {
		return
	}

	if p.cur != nil {
		p.retire(p.cur)
	}
	if p.dial != nil {
		close(p.dial.moved)
		p.dial = nil
	}
}

// goDial runs f in a goroutine that Close waits for, with a context limited to DialTimeout. It returns
// false if the client is already closed.
func (c *Client) goDial(f func(context.Context)) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return false
	}
	c.dials.Go(func() {
		ctx, cancel := context.WithTimeout(c.ctx, c.cfg.DialTimeout)
		defer cancel()
		f(ctx)
	})
	return true
}

// run performs the connection attempt d on behalf of all calls that wait for it. It continues even if
// the call that started it is cancelled.
func (p *peer) run(ctx context.Context, d *dialing, own *tls.Certificate) {
	l, err := p.open(ctx, own)

	p.mu.Lock()
	defer p.mu.Unlock()

	if p.dial != d {
		if err == nil {
			l.abort()
		}
		return
	}

	d.link, d.err = l, err
	if err == nil {
		p.cur = l
	}
	p.dial = nil
	close(d.done)
}

// checkServer verifies that view lists the server at the other end of l. A success is cached until the
// view changes.
func (p *peer) checkServer(l *link, view *candmap.View) error {
	if view != nil && l.verifiedView.Load() == view {
		return nil
	}
	if err := checkServer(view, p.key, &l.server); err != nil {
		return err
	}
	l.verifiedView.Store(view)
	return nil
}

// checkExpiry returns an error if the server's certificate has expired.
//
// There is an exception for noded during the grace period for renewal, in which its pinned key still
// identifies it. The method m is then allowed if it has TierOpen or m.Ended is set. Such methods bring
// the node up to date, or fetch documents that are authenticated by a signature or hash.
func (l *link) checkExpiry(daemon Daemon, m *Method, now time.Time) error {
	id := &l.server.Identity
	if !id.Expired(now) || (daemon == Noded && !id.Lapsed(now) && (m.Tier == TierOpen || m.Ended)) {
		return nil
	}
	return cluster.Errorf(cluster.CodeIdentityMismatch, "the server's certificate expired on %s", id.NotAfter.UTC().Format(time.RFC3339)).
		WithHint("the node renews it automatically; if not, check its clock and its log")
}

// retire stops new calls from using l, and closes it once its calls in flight have finished.
func (p *peer) retire(l *link) {
	if p.cur == l {
		p.cur = nil
	}
	l.retired = true
	if l.calls == 0 {
		l.close()
	}
}

// release records that a call on l has finished. If failed is true, the connection is not used again.
func (p *peer) release(l *link, failed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	l.calls--
	if failed {
		p.retire(l)
	} else if l.calls == 0 && l.retired {
		l.close()
	}
}

// drop closes the connection and ends its calls in flight.
func (p *peer) drop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.cur; l != nil {
		p.cur = nil
		l.abort()
	}
}

func (p *peer) recheck(view *candmap.View) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if l := p.cur; l != nil {
		if err := p.checkServer(l, view); err != nil {
			p.closeUnlisted(l, err)
		}
	}
}

// closeUnlisted closes the connection l because the current map or roster does not list its server. It
// logs err as the reason.
func (p *peer) closeUnlisted(l *link, err error) {
	p.client.cfg.Log.Info("closing connection", zap.Stringer("daemon", p.key.daemon), zap.Stringer("node", p.key.node), zap.Error(err))
	p.cur = nil
	l.abort()
}

// name returns the peer's node name for error messages, or its UUID if the name is unknown.
func (p *peer) name() string {
	if name := nameOf(p.client.cfg.View(), p.key.node); name != "" {
		return string(name)
	}
	return p.host
}

func nameOf(view *candmap.View, id cluster.NodeID) cluster.Name {
	if view == nil {
		return ""
	}

	if view.Roster != nil {
		if n := view.Roster.Node(id); n != nil {
			return n.Name
		}
	}

	if view.Map != nil {
		if c := view.Map.Candidate(id); c != nil {
			return c.Name
		}
	}
	return ""
}

// deadConnSilence is the minimum time without any received data after which a cancelled or timed-out call marks
// its connection as dead.
const deadConnSilence = time.Second

// send makes one call over the link. failed reports whether the connection is broken and must be
// replaced. If ctx ends first, the connection counts as broken only if it received no data during a
// wait of at least a second. That detects a network partition, which TCP itself would take minutes to
// report.
func (l *link) send(ctx context.Context, p *peer, out *outgoing) (failed bool, err error) {
	before := l.raw.reads.Load()
	start := time.Now()
	answered, err := out.exchange(ctx, l.cc, p.host, p.name())
	if answered || err == nil {
		return false, err
	}
	silent := l.raw.reads.Load() == before && time.Since(start) >= deadConnSilence
	return silent || ctx.Err() == nil, err
}

func (l *link) close() { _ = l.cc.Close() }

// abort closes the link. It closes the socket before the HTTP/2 connection, so that calls in flight
// fail immediately.
func (l *link) abort() {
	l.raw.abort()
	_ = l.cc.Close()
}

// meter wraps the client's socket and counts the reads that returned data, so that a dead connection
// can be detected.
type meter struct {
	net.Conn
	reads atomic.Uint64
}

// Read implements net.Conn.
func (m *meter) Read(b []byte) (int, error) {
	n, err := m.Conn.Read(b)
	if n > 0 {
		m.reads.Add(1)
	}
	return n, err
}

// Close resets the connection, which discards unsent data. After an orderly close the kernel would
// retransmit that data for minutes, and the server could get a call long after its caller gave up.
func (m *meter) Close() error {
	if l, ok := m.Conn.(interface{ SetLinger(int) error }); ok {
		_ = l.SetLinger(0) // fails only on a socket that is closed already
	}
	return m.Conn.Close()
}

// abort is Close for callers that ignore its error.
func (m *meter) abort() { _ = m.Close() }
