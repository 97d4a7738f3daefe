package keyserver

import (
	"context"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/rpc"
	"rolekey/sshkeys"
)

// maxClaimSkew is the maximum difference between the timestamp of a node's signed host key statement
// and the master's clock. A statement dated in the future would block the node's later statements until
// that time.
const maxClaimSkew = 5 * time.Minute

// A member may change its host keys claimsAtOnce times in claimsPeriod. Each change makes a
// new map version, which every node fetches.
const (
	claimsAtOnce = 5
	claimsPeriod = 10 * time.Minute
)

// HostKeys accepts a member's statement about the host keys of its own sshd, signed with
// its identity key. For a normal node it takes effect at once. For a candidate, the
// administrator must confirm it.
func (s *Server) HostKeys(ctx context.Context, call Call, req pki.SignedHosts) (rpc.HostKeysReply, error) {
	if err := s.master.Ready(); err != nil {
		return rpc.HostKeysReply{}, err
	}

	st := s.master.State()
	n := st.Node(call.Node)
	if n == nil {
		return rpc.HostKeysReply{}, cluster.Errorf(cluster.CodeNotInRoster, "node %s is not in the cluster", call.Node)
	}

	claim, err := s.openClaim(st, n, req)
	if err != nil {
		return rpc.HostKeysReply{}, err
	}
	verdict, err := st.JudgeHostKeys(&claim)
	if err != nil || !verdict.Commits() {
		return rpc.HostKeysReply{Verdict: string(verdict)}, err
	}

	if !s.claims.take(n.UUID, s.now()) {
		return rpc.HostKeysReply{}, cluster.Errorf(cluster.CodeBusy, "node %s has changed its host keys %d times in %s", n.Name, claimsAtOnce, claimsPeriod).
			WithHint("the node tells its host keys again automatically")
	}

	_, err = s.master.Change(ctx, state.KindHostKeysClaim, claim, "node "+string(n.Name), call.Request)
	return rpc.HostKeysReply{Verdict: string(verdict)}, err
}

// openClaim verifies the signature, the node ID and the timestamp of node n's statement about its SSH
// host keys, and returns its content.
func (s *Server) openClaim(st *state.State, n *state.Node, req pki.SignedHosts) (state.HostKeysClaim, error) {
	h, err := req.Open(n.Identity)
	if err != nil {
		return state.HostKeysClaim{}, err
	}

	if h.Cluster != st.Cluster.UUID || h.Node != n.UUID {
		return state.HostKeysClaim{}, cluster.Errorf(cluster.CodeIdentityMismatch, "the statement is about node %s of cluster %s", h.Node, h.Cluster)
	}
	if skew := h.Issued.Sub(s.now()); skew.Abs() > maxClaimSkew {
		return state.HostKeysClaim{}, cluster.Errorf(cluster.CodeConflict,
			"the statement of node %s is dated %s, which is %s from the master's clock",
			n.Name, h.Issued.Format(time.RFC3339), skew.Abs().Round(time.Second)).
			WithHint("set the clocks right: gnt-cluster verify compares them")
	}

	for _, k := range h.Keys {
		if _, err := sshkeys.ParseKey(k); err != nil {
			return state.HostKeysClaim{}, cluster.Errorf(cluster.CodeBadFormat, "host key of node %s: %v", n.Name, err)
		}
	}
	return state.HostKeysClaim{Node: n.UUID, Incarnation: h.Incarnation, Issued: h.Issued, Keys: h.Keys, Port: h.Port}, nil
}

// claimLimiter rate-limits host key changes by recording the times of each node's recent changes.
type claimLimiter struct {
	mu    sync.Mutex
	taken map[cluster.NodeID][]time.Time
}

// take records a host key change by node and returns true, unless the node has reached its rate limit.
func (p *claimLimiter) take(node cluster.NodeID, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.taken == nil {
		p.taken = map[cluster.NodeID][]time.Time{}
	}
	for id, times := range p.taken {
		for len(times) > 0 && now.Sub(times[0]).Abs() >= claimsPeriod {
			times = times[1:]
		}
		p.taken[id] = times
		if len(times) == 0 {
			delete(p.taken, id)
		}
	}

	if len(p.taken[node]) >= claimsAtOnce {
		return false
	}
	p.taken[node] = append(p.taken[node], now)
	return true
}
