package peers

import (
	"context"
	"maps"
	"sync"

	"github.com/hashicorp/raft"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/consensus"
	"rolekey/rpc"
)

// seenBook records the newest raft position and map signature seen from each peer. It is kept in memory
// only, so it is lost when this masterd exits.
type seenBook struct {
	mu     sync.Mutex
	last   map[candidacy]rpc.Seen
	proofs map[candidacy]proof
}

// proof is a peer's signature of a map.
type proof struct {
	version cluster.Version
	by      candmap.Signature
}

// candidacy identifies one period during which a node is a candidate. A node destroys its raft state
// when it is demoted, and creates new keys when it is promoted again. The empty raft state must not be
// mistaken for a disk restored from an older copy. So a raft position or signature counts only for the
// period in which the node sent it, even if the message arrives late.
type candidacy struct {
	node        cluster.NodeID
	incarnation uint64
	signing     string
}

func candidacyOf(c *candmap.Candidate) candidacy {
	return candidacy{c.UUID, c.Incarnation, string(c.Signing)}
}

func newSeenBook() *seenBook {
	return &seenBook{last: map[candidacy]rpc.Seen{}, proofs: map[candidacy]proof{}}
}

func (b *seenBook) note(l candidacy, s rpc.Seen) {
	b.mu.Lock()
	defer b.mu.Unlock()
	old := b.last[l]
	if s.Version.Newer(old.Version) {
		old.Version = s.Version
	}
	if s.Term > old.Term || (s.Term == old.Term && s.Index > old.Index) {
		old.Term, old.Index = s.Term, s.Index
	}
	b.last[l] = old
}

// signed records the signature p of peer l, unless a signature of that map or a newer one is already
// recorded.
func (b *seenBook) signed(l candidacy, p proof) {
	b.note(l, rpc.Seen{Version: p.version})
	b.mu.Lock()
	defer b.mu.Unlock()
	if p.version.Newer(b.proofs[l].version) {
		b.proofs[l] = p
	}
}

func (b *seenBook) proof(l candidacy) proof {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.proofs[l]
}

func (b *seenBook) of(l candidacy) rpc.Seen {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.last[l]
}

// keep drops the records of all peers except the current candidates of map m.
func (b *seenBook) keep(m *candmap.Verified) {
	listed := map[candidacy]bool{}
	for _, c := range m.Candidates {
		listed[candidacyOf(&c)] = true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.last, func(l candidacy, _ rpc.Seen) bool { return !listed[l] })
	maps.DeleteFunc(b.proofs, func(l candidacy, _ proof) bool { return !listed[l] })
}

// Follow applies the new map m: it drops the records of candidates that m does not list, and tells raft
// which node is the master. Call it only after the last message from a removed candidate has been
// handled.
func (p *Peers) Follow(m *candmap.Verified) {
	p.seen.keep(m)
	if n := p.raft.Load(); n != nil {
		n.RecordNewLeader(p.master())
	}
}

// ServeSeen is the server side of Ask. It returns this candidate's raft status, and the newest raft
// position and signature that it has seen from the caller.
func (p *Peers) ServeSeen(_ context.Context, q *rpc.Request) (any, error) {
	node, err := cluster.ParseUUID(q.Arg())
	if err != nil || node != q.Grant.Node {
		return nil, cluster.Errorf(cluster.CodeIdentityMismatch, "a candidate may ask about itself only")
	}

	n := p.raft.Load()
	stance := n.Stance()
	reply := rpc.SeenReply{Last: n.LastIndex(), Now: stance.Term, Leads: &stance.Leads, Led: stance.Led, Disk: n.Disk(), Evicted: p.Evicted()}
	reply.DiskFault = n.FindDiskFault()
	reply.Follows = encodeLeaderTerm(stance.Follows)
	reply.Voted = encodeLeaderTerm(stance.Voted)
	reply.Heir = encodeLeaderTerm(stance.TransferTarget)
	reply.VoteRefusal = string(n.VoteRefusal())

	if c := p.Keeper.View().Map.Candidate(node); c != nil {
		reply.Seen = p.seen.of(candidacyOf(c))
		reply.Signed = p.signedMap(p.seen.proof(candidacyOf(c)))
	}
	return reply, nil
}

// encodeLeaderTerm converts o to the form used in RPC replies. It returns nil for the zero value.
func encodeLeaderTerm(o consensus.LeaderTerm) *rpc.Office {
	if o == (consensus.LeaderTerm{}) {
		return nil
	}
	return &rpc.Office{Term: o.Term, Leader: string(o.Leader)}
}

// decodeLeaderTerm converts o from the form used in RPC replies. It returns the zero value for nil.
func decodeLeaderTerm(o *rpc.Office) consensus.LeaderTerm {
	if o == nil {
		return consensus.LeaderTerm{}
	}
	return consensus.LeaderTerm{Term: o.Term, Leader: raft.ServerID(o.Leader)}
}

// maxProof is the maximum size of a signed map in a reply of ServeSeen, because callers read
// only 64 KiB of the reply. A larger map is left out, and the caller then relies on the raft position
// alone.
const maxProof = 40 << 10

// signedMap returns an envelope with the map that a peer has signed and the peer's signature. It
// returns nil if the map is larger than maxProof or is not in the state.
func (p *Peers) signedMap(signed proof) *candmap.Envelope {
	e, ok := p.raft.Load().State().Entry(signed.version)
	if !ok || len(e.Payload) > maxProof {
		return nil
	}
	env := candmap.MapEnvelope(e.Payload, signed.by)
	return &env
}
