package leader

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/slack"
	"rolekey/internal/wake"
	"rolekey/masterd/internal/access"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// holdVoters must precede a command that takes a node's role. It fails unless raft has the voters with
// which the plan has found a majority. Until release, it excludes the steps of the voters: one that was
// planned before the command could give a vote to a node that the others refuse.
func (l *Leader) holdVoters(ctx context.Context, p *state.Premise) (release func(), err error) {
	select {
	case l.moving <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	release = func() {
		<-l.moving
		wake.Poke(l.signed) // moveVoters may have found the lock taken
	}
	if err := p.CheckRaftVoters(l.viewVoters().RaftVoters); err != nil {
		release()
		return nil, err
	}
	return release, nil
}

// collectDemotionHints says what the demotions that Ganeti has made are waiting for.
func (l *Leader) collectDemotionHints(st *state.State) map[cluster.NodeID]string {
	hints := map[cluster.NodeID]string{}
	for _, n := range access.ListUncopiedDemotions(st) {
		if refusal, ok := errors.AsType[*roles.PrereqError](roles.CheckLoss(l.viewVoters(), n.UUID, st.NameOf)); ok && len(st.Voters()) > 1 {
			hints[n.UUID] = refusal.Hint
		}
	}
	return hints
}

// voteMoveLimit is the time after which a revocation waits for no further step of moving a vote.
const voteMoveLimit = time.Second

// prepareLoss moves the vote of a node that is about to lose its role to a spare candidate, and returns
// the command for the voters that result. Otherwise three voters would become one, and then three again,
// and meanwhile the death of one machine could stop the cluster. The caller holds moving.
func (l *Leader) prepareLoss(kind string, body any) any {
	premise := *state.FindPremise(body)
	spare, ok := l.findSpare(premise.Node)
	if !ok {
		return body
	}
	if _, err := state.Propose(l.cfg.Raft.State(), kind, body, state.Meta{Time: l.now()}); err != nil {
		return body // it is refused in any case
	}

	if err := l.moveVote(premise.Node, spare); err != nil {
		l.cfg.Log.Warn("a vote has not moved before the loss of a role", zap.Error(err))
	}

	premise.MapVoters = l.cfg.Raft.State().Voters()
	if slices.Contains(premise.MapVoters, premise.Node) {
		return body
	}

	switch c := body.(type) {
	case state.NodeChange:
		c.Voters = nil
		c.Premise = &premise
		return c
	case state.NodeRemove:
		c.Voters = nil
		c.Premise = &premise
		return c
	}
	return body
}

// findSpare returns a candidate that has the log and no vote, if the leaver is one of three voters. A
// slow disk would not let the vote move in time.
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

// moveVote gives a vote to the spare and takes the leaver's, in raft and in the map. No step needs the
// leaver. A commit that has begun is completed, because the revocation could not be committed before it.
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
