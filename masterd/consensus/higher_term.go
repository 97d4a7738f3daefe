package consensus

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/internal/task"
)

// This file handles responses that claim a higher term. In raft, a single such response makes a leader
// step down and a candidate abandon its election. The response cannot simply be ignored: an honest
// voter may be ahead after a network partition, and would then never follow the leader again. So a
// leader that still has a majority adopts the higher term and immediately runs for re-election. Each
// voter can cause that once, and after that only with a growing back-off.

// checkHigherTerm decides whether raft may see a response in which server id claims a higher term. An
// error means that the response must be hidden from raft. The arguments own and said are the terms of
// the request and of the response.
//
// While a majority still follows this leader, the response is hidden. A candidate hides it if the server
// is backing off, and the election needs neither that server nor a higher term. Otherwise the response
// reaches raft after a delay. The check is skipped if Rules.Majority is off, or if this node is
// transferring its leadership.
func (n *Node) checkHigherTerm(id raft.ServerID, own, said uint64) error {
	if said <= own || !n.readRules().Majority || n.transferTarget.Load().Term == own {
		return nil // during a leadership transfer, a higher term is expected
	}
	ctx, cancel := context.WithTimeout(n.transport.ctx, messageTimeout)
	defer cancel()
	if n.Leads() && n.Term() == own && n.hasMajorityWithout(ctx, own, id) {
		n.adoptTerm(ctx, id, own, said)
		return fmt.Errorf("%s claims term %d, and a majority follows this leader in term %d", id, said, own)
	}

	// Delay this response, so that raft sees the responses of the other voters first.
	wait := n.cfg.Timing.Election / 2
	if n.Campaigns() && n.Term() == own {
		wait = voteWait * n.cfg.Timing.Election // in an election, voters must first write their votes to disk
	}
	delay := time.After(wait)

	// A server that may not force an election must not raise the term by its responses either. It could
	// otherwise keep one voter's term ahead of that of the only voter whose log can win.
	if n.Campaigns() && n.isVotePaused(id) && n.canElectWithout(ctx, wait, id) {
		return fmt.Errorf("%s claims term %d while it may not force an election, and a majority is in no later term than %d", id, said, own)
	}

	select {
	case <-delay:
		return nil
	case <-n.transport.ctx.Done():
		return errClosed
	}
}

// hasMajorityWithout reports whether a majority of the voters follows this leader in the given term.
// The parameter without is a server whose support is ignored. Voters that fail to store entries are
// ignored, too, because they cannot help the leader to commit.
func (n *Node) hasMajorityWithout(ctx context.Context, term uint64, without raft.ServerID) bool {
	o := LeaderTerm{term, n.cfg.ID}
	stuck := slices.DeleteFunc(n.listVoters(), func(id raft.ServerID) bool { return !n.Stuck(id) })
	return n.findSupport(ctx, o, [][]raft.ServerID{n.listVoters()}, map[raft.ServerID]bool{n.cfg.ID: true}, append(stuck, without)...)
}

// canElectWithout reports whether an election can succeed in this node's next term without the given
// server. That requires a majority of voters that can store their votes, and whose terms are not ahead
// of this node's. A voter that does not answer within the timeout is not counted.
func (n *Node) canElectWithout(ctx context.Context, timeout time.Duration, without raft.ServerID) bool {
	if n.cfg.Hooks.Ask == nil {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	voters := n.listVoters()
	others := slices.DeleteFunc(slices.Clone(voters), func(id raft.ServerID) bool { return id == without || id == n.cfg.ID })
	able := map[raft.ServerID]bool{n.cfg.ID: true}
	for r := range task.Stream(ctx, others, n.askStance) {
		able[r.Item] = r.Err == nil && !r.Value.Stuck && r.Value.Term <= n.Term()
		if hasMajority([][]raft.ServerID{voters}, able) {
			return true
		}
	}
	return false
}

// adoptTerm moves this leader to the higher term that server id has claimed, and then starts an
// election. The argument own is the leader's current term, and the argument said is the claimed term.
// adoptTerm does nothing while the server is rate-limited for having forced a new term before.
//
// The term is raised by passing raft a made-up vote request from the server. Raft does not grant that
// vote, because the request claims an empty log.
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
