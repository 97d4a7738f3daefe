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
	"rolekey/internal/task"
	"rolekey/rpc"
)

// callers records which nodes have called this node recently. The record helps to detect a machine that
// is unreachable or is a copy of another node.
type callers struct {
	self    cluster.NodeID
	reached task.Bell // signalled whenever another candidate's masterd calls

	mu     sync.Mutex
	last   time.Time // when another candidate's masterd last called
	local  net.Addr  // local address at which another candidate's masterd last called
	recent []call    // calls from other nodes' noded, oldest first
}

type call struct {
	rpc.Instance
	at time.Time
}

// recordCall records an incoming call from another authenticated node. It keeps at most two instances
// (noded processes) per node in c.recent, so that one node cannot crowd out the others.
func (c *callers) recordCall(q *rpc.Request) {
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

// findReached returns the local address at which another candidate last called this node. ok reports
// whether the time since that call is less than the given duration.
func (c *callers) findReached(within time.Duration) (local netip.Addr, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if tcp, ok := c.local.(*net.TCPAddr); ok {
		local = tcp.AddrPort().Addr().Unmap()
	}
	return local, time.Since(c.last) < within
}

// awaitReached waits up to an hour for a call from another candidate. It returns at once if the time
// since the last such call is less than the given duration. The result is false only if ctx ends during
// the wait.
func (c *callers) awaitReached(ctx context.Context, within time.Duration) bool {
	called := c.reached.Wait()
	_, ok := c.findReached(within)
	return ok || task.Pause(ctx, time.Hour, called) == nil
}

// instance identifies one run of noded as a member of the cluster. It distinguishes two machines that
// have the same node identity. The time before a join does not count, because noded on a spare machine
// may have been running while the machine that it replaces was still in use.
type instance struct {
	id    cluster.UUID
	began time.Time
}
