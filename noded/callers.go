package noded

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/wake"
	"rolekey/rpc"
)

// callers remembers who has called this node lately.
type callers struct {
	self    cluster.NodeID
	reached wake.Bell // rings at each call of another candidate's masterd

	mu     sync.Mutex
	last   time.Time // of such a call
	local  net.Addr  // at which it came in
	recent []call    // of other noded, the newest last
}

type call struct {
	rpc.Instance
	at time.Time
}

// noteCall keeps two instances of each node, so that one node cannot push out the others.
func (c *callers) noteCall(q *rpc.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if q.Grant.Tier == rpc.TierOpen || q.Grant.Node == c.self {
		return
	}
	if q.Grant.Tier >= rpc.TierCandidate {
		c.last = time.Now()
		c.local, _ = q.HTTP.Context().Value(http.LocalAddrContextKey).(net.Addr)
		c.reached.Ring()
		return
	}
	caller := rpc.Instance{Node: q.Grant.Node, ID: q.ReadInstance()}
	if caller.ID.IsZero() {
		return
	}
	isOfNode := func(o call) bool { return o.Node == caller.Node }
	c.recent = slices.DeleteFunc(c.recent, func(o call) bool { return o.Instance == caller })
	if i := slices.IndexFunc(c.recent, isOfNode); i >= 0 && slices.ContainsFunc(c.recent[i+1:], isOfNode) {
		c.recent = slices.Delete(c.recent, i, i+1)
	}
	c.recent = append(c.recent[max(0, len(c.recent)+1-rpc.MaxCallers):], call{caller, time.Now()})
}

func (c *callers) listRecent(within time.Duration) (list []rpc.Instance) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, o := range c.recent {
		o.AgeMS = time.Since(o.at).Milliseconds()
		if time.Since(o.at) < within {
			list = append(list, o.Instance)
		}
	}
	return list
}

// findReached returns the address of this machine at which a candidate has reached it lately.
func (c *callers) findReached(within time.Duration) (local netip.Addr, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if tcp, ok := c.local.(*net.TCPAddr); ok {
		local = tcp.AddrPort().Addr().Unmap()
	}
	return local, time.Since(c.last) < within
}

// awaitReached reports whether a candidate has called lately, or does before ctx ends.
func (c *callers) awaitReached(ctx context.Context, within time.Duration) bool {
	called := c.reached.Wait()
	_, ok := c.findReached(within)
	return ok || wake.Pause(ctx, time.Hour, called) == nil
}

// instance is this start of noded.
type instance struct {
	id    cluster.UUID
	began time.Time
}
