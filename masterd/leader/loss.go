package leader

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/task"
	"rolekey/masterd/access"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// holdVoters blocks other changes of the voters until the returned function is called. Call holdVoters
// before committing a command that revokes a node's role. Otherwise a change that was planned earlier
// could give a vote to that node, which the other nodes then refuse.
//
// When the revocation was planned, the voters in p were used to verify that a majority remains.
// holdVoters therefore fails if raft's current voters differ from those in p.
func (l *Leader) holdVoters(ctx context.Context, p *state.Precondition) (release func(), err error) {
	select {
	case l.moving <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}

	release = func() {
		<-l.moving
		task.Poke(l.signed) // wake moveVoters, which skips its work while the lock is held
	}

	if err := p.CheckRaftVoters(l.viewVoters().RaftVoters); err != nil {
		release()
		return nil, err
	}
	return release, nil
}

// collectDemotionHints covers the nodes that Ganeti has demoted but Rolekey has not. If Rolekey would
// currently refuse to demote such a node, the result maps the node to the hint from that refusal. The
// hint explains what the demotion is waiting for.
func (l *Leader) collectDemotionHints(st *state.State) map[cluster.NodeID]string {
	hints := map[cluster.NodeID]string{}
	for _, n := range access.ListUncopiedDemotions(st) {
		err := roles.CheckLoss(st, l.viewVoters(), n.UUID, st.NameOf)
		if refusal, ok := errors.AsType[*roles.PrereqError](err); ok && len(st.Voters()) > 1 {
			hints[n.UUID] = refusal.Hint
		}
	}
	return hints
}

// voteMoveLimit limits how long a revocation is delayed by moving the node's vote to another candidate.
// After this time, moveVote starts no further step.
const voteMoveLimit = time.Second

// prepareLoss is called when a node is about to lose its candidate role. It tries to move the node's
// vote to a non-voting candidate. It returns the command body, adjusted to the new voters if the vote
// has moved. Without the move, the cluster would go from three voters to one and back to three, and in
// between the failure of one machine could stop the cluster. The caller must hold l.moving.
func (l *Leader) prepareLoss(kind string, body any) any {
	precondition := *state.FindPrecondition(body)
	spare, ok := l.findSpare(precondition.Node)
	if !ok {
		return body
	}
	if _, err := state.Propose(l.cfg.Raft.State(), kind, body, state.Meta{Time: l.now()}); err != nil {
		return body // the command will be refused anyway, so leave the vote where it is
	}

	if err := l.moveVote(precondition.Node, spare); err != nil {
		l.cfg.Log.Warn("a vote has not moved before the loss of a role", zap.Error(err))
	}

	precondition.MapVoters = l.cfg.Raft.State().Voters()
	if slices.Contains(precondition.MapVoters, precondition.Node) {
		return body
	}

	switch c := body.(type) {
	case state.NodeChange:
		c.Voters = nil
		c.Precondition = &precondition
		return c
	case state.NodeRemove:
		c.Voters = nil
		c.Precondition = &precondition
		return c
	}
	return body
}

// findSpare returns a candidate that can take over the vote of leaver: a reachable non-voter with an
// up-to-date raft log. ok is false if there is none, if leaver is not one of exactly three voters, or
// if commits are too slow to move the vote within voteMoveLimit.
func (l *Leader) findSpare(leaver cluster.NodeID) (spare cluster.NodeID, ok bool) {
	v := l.viewVoters()
	isOneOfThree := len(v.MapVoters) == 3 && len(v.RaftVoters) == 3 && slices.Contains(v.MapVoters, leaver)
	if !isOneOfThree || l.cfg.Raft.Timing().Commit > slack.Add(voteMoveLimit) {
		return spare, false
	}
	for _, id := range v.RaftNonvoters {
		if slices.Contains(v.Candidates, id) && v.Reachable(id) && v.CaughtUp(id) && l.cfg.Raft.IsAnswering(l.findServerID(id)) {
			return id, true
		}
	}
	return spare, false
}

// moveVote makes spare a voter in place of leaver, both in raft and in the map. No step needs an answer
// from leaver. After voteMoveLimit no further step is started. A commit in progress is not interrupted,
// because the revocation could not be committed ahead of it anyway.
func (l *Leader) moveVote(leaver, spare cluster.NodeID) error {
	limited, cancel := slack.WithTimeout(l.term, voteMoveLimit)
	defer cancel()

	voters := l.cfg.Raft.State().Voters()
	voters[slices.Index(voters, leaver)] = spare
	slices.SortFunc(voters, state.CompareID)

	for _, step := range []func() error{
		func() error { return l.checkOwnNoded(limited) },
		func() error { return l.cfg.Nodes.Alive(limited, spare) },
		func() error { return l.agreeOnTime(limited, voters) },
		func() error { return l.cfg.Raft.AddVoter(l.term, l.findServerID(spare)) },
		func() error { return l.publishVoters(l.term, voters, 0) },
		func() error { return l.cfg.Raft.DemoteVoter(l.term, l.findServerID(leaver)) },
	} {
		if err := limited.Err(); err != nil {
			return err
		}
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}
