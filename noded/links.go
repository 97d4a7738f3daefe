package noded

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync/atomic"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/noded/evict"
	"rolekey/noded/identity"
	"rolekey/noded/news"
	"rolekey/rpc"
)

// logCallsOutlive is logged when a revocation has stopped waiting for calls.
const logCallsOutlive = "calls of a revoked peer still run"

// links are the connections with other nodes, in both directions, and what decides
// about them.
type links struct {
	certs   *identity.Certificates
	terms   *rpc.TermFile
	evicted *evict.Evictions
	server  *rpc.Server // nil until the member is open
	client  *rpc.Client

	undone atomic.Bool // calls of a revoked peer still ran at the last look
}

// revoke closes the connections of all whose tier changed between two views, in both
// directions, and waits for their handlers in flight.
func (l *links) revoke(old, next *candmap.View, log *zap.Logger) {
	if l.server == nil {
		return // the first map, before anything is served
	}
	err := l.server.Revoke(old, next)
	l.undone.Store(err != nil)
	if err != nil {
		log.Error(logCallsOutlive, zap.Error(err))
	}
	l.client.Recheck()
}

// finishRevoke looks again for calls that outlived their revocation.
func (l *links) finishRevoke(next *candmap.View) error {
	if !l.undone.Load() {
		return nil
	}
	if err := l.server.Revoke(nil, next); err != nil {
		return err
	}
	l.undone.Store(false)
	return nil
}

// followRoots trusts the authorities that the roster names. Callers whose
// certificate is of an authority that was not trusted before connect anew.
func (l *links) followRoots(v *candmap.View) error {
	changed, err := l.certs.FollowRoots(v)
	if changed && l.server != nil {
		l.server.Reintroduce()
	}
	return err
}

func (l *links) close() error { return errors.Join(l.server.Close(), l.client.Close()) }

// nodedOf is the noded of a node.
func nodedOf(id cluster.NodeID) rpc.Target { return rpc.Target{Node: id, Daemon: rpc.Noded} }

// masterdOf is the masterd of a candidate.
func masterdOf(id cluster.NodeID) rpc.Target { return rpc.Target{Node: id, Daemon: rpc.Masterd} }

// serve listens to other nodes. Their calls are served when run runs.
func (m *member) serve(ctx context.Context) error {
	listeners, err := m.cfg.listen(ctx, m.id.Ports.Noded)
	if err != nil {
		return err
	}
	m.server, err = rpc.NewServer(rpc.ServerConfig{
		Listeners:   listeners,
		Certificate: m.certs.Server.TLS,
		Roots:       m.certs.Roots,
		View:        m.view,
		Fresh:       m.keeper.Fresh,
		Evicted:     m.evicted.Has,
		Terms:       m.terms,
		Log:         m.log,
		Node:        m.name,
		Refused:     rpc.AuditTo(m.audit),
		Served:      m.auditServed,
		Called:      m.callers.noteCall,
		Now:         m.cfg.now,
	})
	return err
}

// connect makes a client that knows other nodes by the view given.
func (m *member) connect(view func() *candmap.View, hints *news.Hints) (*rpc.Client, error) {
	return rpc.NewClient(m.makeClientConfig(view, hints))
}

func (m *member) makeClientConfig(view func() *candmap.View, hints *news.Hints) rpc.ClientConfig {
	return rpc.ClientConfig{
		Certificate: m.certs.Caller.TLS,
		Roots:       m.certs.Roots,
		View:        view,
		Hints:       hints.Of,
		Instance:    m.instance.id,
		LocalAddr:   m.cfg.bindAddress(),
		Dial:        m.cfg.Dial,
		Log:         m.log,
		Now:         m.cfg.now,
	}
}

// listen opens the RPC port on the given addresses, or on all.
func (c *Config) listen(ctx context.Context, port uint16) ([]net.Listener, error) {
	addrs := c.Addresses
	if len(addrs) == 0 {
		list, err := c.Listen(ctx, []netip.AddrPort{netip.AddrPortFrom(netip.IPv6Unspecified(), port)})
		if err == nil {
			return list, nil
		}
		addrs = []netip.Addr{netip.IPv4Unspecified()} // a machine without IPv6
	}
	var at []netip.AddrPort
	for _, a := range addrs {
		at = append(at, netip.AddrPortFrom(a, port))
	}
	return c.Listen(ctx, at)
}
