package rpc

import (
	"container/list"
	"net/netip"
	"sync"

	"rolekey/cluster"
)

// registry tracks the server's connections from before their handshake, and enforces the connection
// limits. A new connection is a "stranger": it is unauthenticated, and counts against the limit of its
// source network. After the handshake, countUnderPeer moves it to the limit of the peer's node.
type registry struct {
	limits *Limits

	mu        sync.Mutex
	ended     bool // set by closeAll; no more connections are accepted
	conns     map[*conn]struct{}
	strangers list.List // the unauthenticated connections (*conn), oldest first
	networks  map[netip.Addr]int
	peers     map[countKey]int
	empty     sync.Cond // signalled when conns becomes empty
}

// countKey groups authenticated connections for Limits.ConnsPerPeer. It uses the node rather than the
// certificate, because a member can collect many valid certificates. It includes the tier, so that a
// node's revoked certificates cannot use up the connections of its valid ones.
type countKey struct {
	node cluster.NodeID
	tier Tier
}

func newRegistry(l *Limits) *registry {
	r := &registry{
		limits:   l,
		conns:    map[*conn]struct{}{},
		networks: map[netip.Addr]int{},
		peers:    map[countKey]int{},
	}
	r.empty.L = &r.mu
	return r
}

// admitConnection registers a newly accepted connection, and returns false if there is no room. To make
// room, it closes the oldest unauthenticated connection that has no call in flight. This rarely affects
// an honest peer, because such a peer authenticates or starts a call before many others can connect.
func (r *registry) admitConnection(c *conn) bool {
	// Try several times: another listener may take the freed slot first, or the victim may begin a call
	// and stay registered.
	for range 3 {
		victim, ok := r.add(c)
		if ok || victim == nil {
			return ok
		}
		c.srv.auditor.add(cluster.CodeBusy)
		victim.abort() // closing a connection without calls also removes it from the registry
	}
	return false
}

// add registers c as an unauthenticated connection if the limits allow it. Otherwise ok is false, and
// victim is a connection that could be closed to make room, or nil. A connection from a candidate's
// address is chosen as the victim only if c also comes from a candidate's address.
func (r *registry) add(c *conn) (victim *conn, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	l := r.limits
	switch {
	case r.ended:
		return nil, false
	case r.networks[c.net] >= l.StrangersPerIP:
		return r.oldestIdle(func(o *conn) bool { return o.net == c.net }), false
	case r.strangers.Len() >= l.Strangers || len(r.conns) >= l.Conns:
		victim = r.oldestIdle(func(o *conn) bool { return !o.favoured })
		if victim == nil && c.favoured {
			victim = r.oldestIdle(func(*conn) bool { return true })
		}
		return victim, false
	}

	r.conns[c] = struct{}{}
	r.networks[c.net]++
	c.stranger = r.strangers.PushBack(c)
	return nil, true
}

// oldestIdle chooses a connection to close: the oldest unauthenticated one that has no running call and
// satisfies mayClose. It returns nil if there is none. The caller must hold r.mu.
func (r *registry) oldestIdle(mayClose func(*conn) bool) *conn {
	for e := r.strangers.Front(); e != nil; e = e.Next() {
		if c := e.Value.(*conn); !c.busy.Load() && mayClose(c) {
			return c
		}
	}
	return nil
}

// countUnderPeer removes c from the unauthenticated connections, and counts c against the connection
// limit of the given peer. It returns false if that peer has reached Limits.ConnsPerPeer.
func (r *registry) countUnderPeer(c *conn, key countKey) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.peers[key] >= r.limits.ConnsPerPeer || c.stranger == nil {
		return false
	}
	r.forgetStranger(c)
	c.counted = key
	r.peers[key]++
	return true
}

// remove unregisters a closed connection and releases its share of the limits.
func (r *registry) remove(c *conn) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if _, ok := r.conns[c]; !ok {
		return
	}

	delete(r.conns, c)
	if c.stranger != nil {
		r.forgetStranger(c)
	} else {
		r.peers[c.counted]--
		if r.peers[c.counted] == 0 {
			delete(r.peers, c.counted)
		}
	}

	if len(r.conns) == 0 {
		r.empty.Broadcast()
	}
}

// closeAll closes every connection, accepts no more, and returns when the last call has
// ended.
func (r *registry) closeAll() {
	r.mu.Lock()
	r.ended = true
	r.mu.Unlock()
	for _, c := range r.listConnections() {
		c.abort()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.conns) > 0 {
		r.empty.Wait()
	}
}

func (r *registry) forgetStranger(c *conn) {
	r.strangers.Remove(c.stranger)
	c.stranger = nil
	r.networks[c.net]--
	if r.networks[c.net] == 0 {
		delete(r.networks, c.net)
	}
}

// listConnections returns the connections that are open now.
func (r *registry) listConnections() []*conn {
	r.mu.Lock()
	defer r.mu.Unlock()
	list := make([]*conn, 0, len(r.conns))
	for c := range r.conns {
		list = append(list, c)
	}
	return list
}
