package rpc

import (
	"container/list"
	"net/netip"
	"sync"

	"rolekey/cluster"
)

// registry has every open connection, from before its handshake until its socket is closed. A
// connection is a stranger, and is counted under its network, until countUnderPeer counts it under its peer.
type registry struct {
	limits *Limits

	mu        sync.Mutex
	ended     bool // takes in no more
	conns     map[*conn]struct{}
	strangers list.List // of *conn, in the order in which they came
	networks  map[netip.Addr]int
	peers     map[countKey]int
	empty     sync.Cond // conns is empty
}

// countKey is what a proven connection is counted under. It is not the certificate,
// because a member can collect many that are valid. The tier keeps a node's revoked
// certificates from using up the connections of its valid ones.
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

// admitConnection adds an accepted connection, and reports whether there is room. If there is
// no room for strangers, it closes the oldest stranger without calls: an honest
// peer proves who it is, or makes a call, faster than many others can connect.
func (r *registry) admitConnection(c *conn) bool {
	for range 3 { // another listener may be quicker, or a call begin
		victim, ok := r.add(c)
		if ok || victim == nil {
			return ok
		}
		c.srv.auditor.add(cluster.CodeBusy)
		victim.abort() // it has no calls, so this removes it
	}
	return false
}

// add adds a connection as a stranger if there is room. Otherwise it returns the
// connection that could be closed to make room. One from the address of a candidate
// gives way only to another of that kind.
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

// oldestIdle chooses a connection to close: the oldest stranger that has no running call and satisfies
// mayClose. It returns nil if there is none. The caller holds mu.
func (r *registry) oldestIdle(mayClose func(*conn) bool) *conn {
	for e := r.strangers.Front(); e != nil; e = e.Next() {
		if c := e.Value.(*conn); !c.busy.Load() && mayClose(c) {
			return c
		}
	}
	return nil
}

// countUnderPeer counts the connection under its peer, if that has room.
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

// remove removes a closed connection.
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
