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

// seenBook remembers the newest raft position and signature that each peer has
// shown. It is kept in memory only, so it is lost when this masterd ends.
type seenBook struct {
	mu     sync.Mutex
	last   map[life]rpc.Seen
	proofs map[life]proof
}

// proof is a peer's signature of a map.
type proof struct {
	version cluster.Version
	by      candmap.Signature
}

// life is one period of a node as a candidate. A node destroys its state when it
// loses the role, and makes new keys when it gets it again. So what it showed in one
// life must not be held against it in the next, even if the news arrive late.
type life struct {
	node        cluster.NodeID
	incarnation uint64
	signing     string
}

func lifeOf(c *candmap.Candidate) life { return life{c.UUID, c.Incarnation, string(c.Signing)} }

func newSeenBook() *seenBook { return &seenBook{last: map[life]rpc.Seen{}, proofs: map[life]proof{}} }

func (b *seenBook) note(l life, s rpc.Seen) {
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

// signed remembers that a peer signed a map.
func (b *seenBook) signed(l life, p proof) {
	b.note(l, rpc.Seen{Version: p.version})
	b.mu.Lock()
	defer b.mu.Unlock()
	if p.version.Newer(b.proofs[l].version) {
		b.proofs[l] = p
	}
}

func (b *seenBook) proof(l life) proof {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.proofs[l]
}

func (b *seenBook) of(l life) rpc.Seen {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.last[l]
}

// keep forgets the lives that the map does not list.
func (b *seenBook) keep(m *candmap.Verified) {
	listed := map[life]bool{}
	for _, c := range m.Candidates {
		listed[lifeOf(&c)] = true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.last, func(l life, _ rpc.Seen) bool { return !listed[l] })
	maps.DeleteFunc(b.proofs, func(l life, _ proof) bool { return !listed[l] })
}

// Follow forgets candidates that the map does not list. Call it after the last
// message of a removed one was handled.
// It also tells raft who is master.
func (p *Peers) Follow(m *candmap.Verified) {
	p.seen.keep(m)
	if n := p.raft.Load(); n != nil {
		n.TookOffice(p.master())
	}
}

// ServeSeen tells a candidate how this one is, and what it has seen of the caller.
func (p *Peers) ServeSeen(_ context.Context, q *rpc.Request) (any, error) {
	node, err := cluster.ParseUUID(q.Arg())
	if err != nil || node != q.Grant.Node {
		return nil, cluster.Errorf(cluster.CodeIdentityMismatch, "a candidate may ask about itself only")
	}
	n := p.raft.Load()
	stance := n.Stance()
	reply := rpc.SeenReply{Last: n.LastIndex(), Now: stance.Term, Leads: &stance.Leads, Led: stance.Led, Disk: n.Disk(), Evicted: p.Evicted()}
	reply.Follows = tell(stance.Follows)
	reply.Voted = tell(stance.Voted)
	reply.Heir = tell(stance.Heir)
	reply.VoteRefusal = string(n.VoteRefusal())
	if c := p.Keeper.View().Map.Candidate(node); c != nil {
		reply.Seen = p.seen.of(lifeOf(c))
		reply.Signed = p.signedMap(p.seen.proof(lifeOf(c)))
	}
	return reply, nil
}

// tell returns an office for an answer; nil if there is none.
func tell(o consensus.Office) *rpc.Office {
	if o == (consensus.Office{}) {
		return nil
	}
	return &rpc.Office{Term: o.Term, Leader: string(o.Leader)}
}

// told is the opposite of tell.
func told(o *rpc.Office) consensus.Office {
	if o == nil {
		return consensus.Office{}
	}
	return consensus.Office{Term: o.Term, Leader: raft.ServerID(o.Leader)}
}

// maxProof bounds a map in an answer, because older releases read only 64 KiB. The
// caller then goes by the raft position alone.
const maxProof = 40 << 10

// signedMap returns the map that was signed, with the signature; nil if it is too
// large or not in the state.
func (p *Peers) signedMap(signed proof) *candmap.Envelope {
	e, ok := p.raft.Load().State().Entry(signed.version)
	if !ok || len(e.Payload) > maxProof {
		return nil
	}
	env := candmap.MapEnvelope(e.Payload, signed.by)
	return &env
}
