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
	"rolekey/noded/blocklist"
	"rolekey/noded/identity"
	"rolekey/noded/mapsync"
	"rolekey/rpc"
)

// logCallsOutlive is the message logged when noded gives up waiting for a revoked peer's calls to
// finish.
const logCallsOutlive = "calls of a revoked peer still run"

// links holds the RPC server and client that connect this node to others, and the state used to
// authenticate and authorize those connections.
type links struct {
	certs   *identity.Certificates
	terms   *rpc.TermFile
	evicted *blocklist.Evictions
	server  *rpc.Server // nil until member.open has run
	client  *rpc.Client

	hasRevokedCalls atomic.Bool // a revoked peer's calls were still running at the last check
}

// revoke closes the incoming and outgoing connections of every peer whose privilege level differs
// between the two views. It then waits for the running calls of those peers.
func (l *links) revoke(old, next *candmap.View, log *zap.Logger) {
	if l.server == nil {
		return // the initial map is loaded before the server exists
	}
	err := l.server.Revoke(old, next)
	l.hasRevokedCalls.Store(err != nil)
	if err != nil {
		log.Error(logCallsOutlive, zap.Error(err))
	}
	l.client.Recheck()
}

// finishRevoke waits again for the running calls of revoked peers, if links.revoke gave up waiting for
// them. It returns an error if some calls are still running.
func (l *links) finishRevoke(next *candmap.View) error {
	if !l.hasRevokedCalls.Load() {
		return nil
	}
	if err := l.server.Revoke(nil, next); err != nil {
		return err
	}
	l.hasRevokedCalls.Store(false)
	return nil
}

// followRoots makes this node trust the CA certificates listed in v's roster. Some peers may have
// connected before this node trusted their CA. If the set of CAs has changed, those peers are
// disconnected, so that they reconnect and are verified again.
func (l *links) followRoots(v *candmap.View) error {
	changed, err := l.certs.FollowRoots(v)
	if changed && l.server != nil {
		l.server.Reintroduce()
	}
	return err
}

func (l *links) close() error { return errors.Join(l.server.Close(), l.client.Close()) }

// nodedOf returns the RPC target for noded on the given node.
func nodedOf(id cluster.NodeID) rpc.Target { return rpc.Target{Node: id, Daemon: rpc.Noded} }

// masterdOf returns the RPC target for masterd on the given candidate.
func masterdOf(id cluster.NodeID) rpc.Target { return rpc.Target{Node: id, Daemon: rpc.Masterd} }

// serve opens the RPC port and creates the server. The server does not handle calls until m.run starts
// it.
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
		Called:      m.callers.recordCall,
		Now:         m.cfg.now,
	})
	return err
}

// connect creates an RPC client. To look up other nodes, the client gets the current map and roster by
// calling view(). The argument hints supplies additional addresses.
func (m *member) connect(view func() *candmap.View, hints *mapsync.Hints) (*rpc.Client, error) {
	return rpc.NewClient(m.makeClientConfig(view, hints))
}

func (m *member) makeClientConfig(view func() *candmap.View, hints *mapsync.Hints) rpc.ClientConfig {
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

// listen opens the RPC port on c.Addresses, or on all addresses if none are configured.
func (c *Config) listen(ctx context.Context, port uint16) ([]net.Listener, error) {
	addrs := c.Addresses
	if len(addrs) == 0 {
		list, err := c.Listen(ctx, []netip.AddrPort{netip.AddrPortFrom(netip.IPv6Unspecified(), port)})
		if err == nil {
			return list, nil
		}
		addrs = []netip.Addr{netip.IPv4Unspecified()} // fall back to IPv4 on a machine without IPv6
	}

	var at []netip.AddrPort
	for _, a := range addrs {
		at = append(at, netip.AddrPortFrom(a, port))
	}
	return c.Listen(ctx, at)
}
