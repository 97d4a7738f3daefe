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
	dial  *dialing      // nil: none under way
	view  *candmap.View // from which addrs are
	addrs []netip.AddrPort
	good  int // index of the address that answered last
}

// dialing is an attempt to connect. Any number of calls can wait for it.
type dialing struct {
	done  chan struct{}
	moved chan struct{} // is closed if the peer gets other addresses meanwhile
	link  *link
	err   error // set before done is closed
}

// link is an open connection to a peer.
type link struct {
	cc     *http.ClientConn
	raw    *meter
	own    []byte // certificate that was presented, DER; empty: none
	server Peer
	judged atomic.Pointer[candmap.View] // the view that vouched for the server last

	calls   int  // in flight; guarded by peer.mu
	retired bool // closed when the last call has ended; guarded by peer.mu
}

var errClosed = errors.New("client is closed")

// maxDials is how often one call connects anew because the map changed while the
// connection was being opened.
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

// reserveLink counts a call on a new link, and reports whether it may use it. The map may
// have changed since the server was checked. So may this side's certificate, if
// another call began to connect.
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

// followAddresses gives up the connection and the attempt to connect if the peer has lost an address. They
// may lead there, and calls would wait for their time limits.
func (p *peer) followAddresses(view *candmap.View) {
	if view == p.view {
		return
	}
	before := p.addrs
	p.view = view
	p.addrs, _ = addressesOf(view, p.key, nil) // vouch refuses a peer without any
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

// goDial runs f in a goroutine. Close waits for it.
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

// run connects for all calls that wait. It does not stop when the call ends that
// began it.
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

// checkServer checks the server of a link against a view, once for each view.
func (p *peer) checkServer(l *link, view *candmap.View) error {
	if view != nil && l.judged.Load() == view {
		return nil
	}
	if err := checkServer(view, p.key, &l.server); err != nil {
		return err
	}
	l.judged.Store(view)
	return nil
}

// checkExpiry refuses calls to a server whose certificate has expired. Its noded is still known by the
// pin. Until it has renewed the certificate, it may only be sent what brings it up to date, and be
// asked for documents that their signature or hash authenticates.
func (l *link) checkExpiry(daemon Daemon, m *Method, now time.Time) error {
	id := &l.server.Identity
	if !id.Ended(now) || (daemon == Noded && !id.Lapsed(now) && (m.Tier == TierOpen || m.Ended)) {
		return nil
	}
	return cluster.Errorf(cluster.CodeIdentityMismatch, "the server's certificate expired on %s", id.NotAfter.UTC().Format(time.RFC3339)).
		WithHint("the node renews it automatically; if not, check its clock and its log")
}

// retire takes a link out of use. The calls in flight on it go on.
func (p *peer) retire(l *link) {
	if p.cur == l {
		p.cur = nil
	}
	l.retired = true
	if l.calls == 0 {
		l.close()
	}
}

// release ends a call on a link. If the link failed, it is not used again.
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

// closeUnlisted closes a link whose server the map no longer names.
func (p *peer) closeUnlisted(l *link, err error) {
	p.client.cfg.Log.Info("closing connection", zap.Stringer("daemon", p.key.daemon), zap.Stringer("node", p.key.node), zap.Error(err))
	p.cur = nil
	l.abort()
}

// name returns the name of the peer in errors.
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

// silence is how long a call waits on a connection that brings no data at all,
// before the connection counts as dead.
const silence = time.Second

// send makes one call over the link, and reports whether the link failed. If the
// caller gives up, the link has failed only if it brought no data at all meanwhile:
// after a partition TCP itself would wait for minutes.
func (l *link) send(ctx context.Context, p *peer, out *outgoing) (failed bool, err error) {
	before := l.raw.reads.Load()
	start := time.Now()
	answered, err := out.exchange(ctx, l.cc, p.host, p.name())
	if answered || err == nil {
		return false, err
	}
	silent := l.raw.reads.Load() == before && time.Since(start) >= silence
	return silent || ctx.Err() == nil, err
}

func (l *link) close() { _ = l.cc.Close() }

// abort closes the socket first, so that calls in flight end at once.
func (l *link) abort() {
	l.raw.abort()
	_ = l.cc.Close()
}

// meter is the client's socket. It counts the bytes it receives.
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
