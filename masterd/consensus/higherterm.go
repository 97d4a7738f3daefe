package consensus

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// A leader steps down, and a candidate gives up, when one server answers with a higher term.
// An honest voter may be ahead after it was cut off, and would never follow again without
// that. So this leader takes the higher term over, and is elected again at once. Each voter
// can cause that once, and then only after pauses that grow.

// checkHigherTerm decides whether raft may see an answer with a higher term than that of the request. It
// returns an error if not.
func (n *Node) checkHigherTerm(id raft.ServerID, own, said uint64) error {
	if said <= own || !n.readRules().Majority || n.transferTarget.Load().Term == own {
		return nil // the term of a transfer target is expected
	}
	ctx, cancel := context.WithTimeout(n.transport.ctx, messageTimeout)
	defer cancel()
	if n.Leads() && n.Term() == own && n.hasMajorityWithout(ctx, own, id) {
		n.adoptTerm(ctx, id, own, said)
		return fmt.Errorf("%s claims term %d, and a majority follows this leader in term %d", id, said, own)
	}

	wait := n.cfg.Timing.Election / 2 // the other voters answer before
	if n.Campaigns() && n.Term() == own {
		wait = voteWait * n.cfg.Timing.Election // they must store their votes first
	}
	select {
	case <-time.After(wait):
		return nil
	case <-n.transport.ctx.Done():
		return errClosed
	}
}

// hasMajorityWithout reports whether a majority follows this leader without the given server.
// Voters that store nothing do not count, because the leader cannot commit with them.
func (n *Node) hasMajorityWithout(ctx context.Context, term uint64, without raft.ServerID) bool {
	o := Office{term, n.cfg.ID}
	stuck := slices.DeleteFunc(n.listVoters(), func(id raft.ServerID) bool { return !n.Stuck(id) })
	return n.findSupport(ctx, o, [][]raft.ServerID{n.listVoters()}, map[raft.ServerID]bool{n.cfg.ID: true}, append(stuck, without)...)
}

// adoptTerm moves this leader to a higher term that a server claims, and has it elected again,
// unless the server must wait. The message that raises the term gets no vote, because it says
// that its log is empty.
func (n *Node) adoptTerm(ctx context.Context, id raft.ServerID, own, said uint64) {
	if !n.elections.TryAcquire(allElections) {
		return // a message about another election is being handled
	}
	defer n.elections.Release(allElections)
	if !n.Leads() || n.Term() != own || !n.claims.beginPause(id, time.Now()) {
		return
	}
	n.cfg.Logger.Info("raft: a voter is in a later term, and this leader follows it there", "server", id, "term", said)
	raise := raft.RequestVoteRequest{
		RPCHeader:          raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(id)},
		Term:               said,
		LeadershipTransfer: true,
	}
	if _, err := n.transport.Handle(ctx, &Message{from: id, name: MessageRequestVote, cmd: &raise}); err != nil {
		n.cfg.Logger.Warn("raft: the term was not raised", "error", err)
		return
	}
	if err := n.Campaign(ctx); err != nil {
		n.cfg.Logger.Warn("raft: no election after a later term", "error", err)
	}
}
