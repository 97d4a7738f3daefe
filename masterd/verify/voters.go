package verify

import (
	"context"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/health"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// checkVoters checks that raft's members match the candidates and voters in the map, and that each
// candidate is able to take part in raft.
func (c *check) checkVoters(ctx context.Context) {
	defer c.beginCheck(state.CheckCluster)()

	c.writeSection("Verifying voters")
	v := c.awaitVoters(ctx)
	c.voting = v

	for _, id := range v.MapVoters {
		if !slices.Contains(v.RaftVoters, id) {
			c.reportError(wire.CodeClusterConfig, "node", c.nameNode(id), "It is a voter in the candidate map, but not in raft").
				setRemedies(RepairNone, c.listWaitingRemedies()...)
		}
	}
	for _, id := range v.RaftVoters {
		if !slices.Contains(v.MapVoters, id) {
			c.addFinding("WARNING", wire.CodeClusterConfig, "node", c.nameNode(id),
				"it is a voter in raft, but not in the candidate map yet: a change of the voters is running or was interrupted").
				setRemedies(RepairNone, c.listWaitingRemedies()...)
		}
	}

	inRaft := append(slices.Clone(v.RaftVoters), v.RaftNonvoters...)
	for _, id := range v.Candidates {
		switch {
		case c.ask.IsEvicted(id) && c.s.Node(id) != nil:
			c.reportCandidate(c.s.Node(id), health.Evicted)
		case !slices.Contains(inRaft, id):
			c.reportError(wire.CodeClusterConfig, "node", c.nameNode(id), "It is a master candidate, but not a member of raft: it receives no changes").
				setRemedies(RepairNone, c.listWaitingRemedies()...)
		case c.rejectedByPeers[id]: // an earlier check has reported why this masterd cannot take part
		case c.ask.RefusesLog(id) && c.s.Node(id) != nil:
			c.reportCandidate(c.s.Node(id), health.RefusesLog)
		case c.answers[id].MasterdDamage != "" && c.s.Node(id) != nil:
			f := c.reportError(wire.CodeClusterConfig, "node", c.nameNode(id), "Its raft state is damaged: %s", c.answers[id].MasterdDamage).
				setCondition(health.MasterdDown).setCause("its raft state is damaged", c.answers[id].MasterdDamage)
			c.setRekeyRemedy(f, c.s.Node(id))
		case v.Trouble != nil && v.Trouble(id) != "":
			c.reportError(wire.CodeClusterConfig, "node", c.nameNode(id), "It cannot vote: %s", v.Trouble(id)).
				setCondition(health.CannotStore).setCause("cannot vote", v.Trouble(id)).
				setRemedy(RepairNone, diskRemedy, c.nameNode(id))
		case !v.Reachable(id):
			f := c.addFinding("WARNING", wire.CodeClusterConfig, "node", c.nameNode(id),
				"its master daemon has not answered recently").setCondition(health.MasterdDown)
			remedies := health.AdviseMasterd(cluster.Name(c.nameNode(id)))
			if n := c.s.Node(id); n != nil && c.silent[id] == nil {
				remedies = append(remedies, health.AdviseMasterdPort(n))
			}
			f.setRemedies(RepairNone, remedies...)

			if cause := c.silent[id]; cause != nil {
				own := f.Stored.Remedies
				f.joinCause(cause)
				f.setCause(cause.Stored.Text, "masterd does not answer either").Stored.Remedies = own
			}
		case slices.Contains(v.RaftNonvoters, id) && !v.CaughtUp(id):
			c.addFinding("WARNING", wire.CodeClusterConfig, "node", c.nameNode(id), "its copy of the raft log is not up to date").
				setRemedies(RepairNone, c.listWaitingRemedies()...)
		}
	}

	for _, id := range inRaft {
		if !slices.Contains(v.Candidates, id) {
			c.reportError(wire.CodeClusterConfig, "node", c.nameNode(id), "It is a member of raft, but not a master candidate").
				setRemedies(RepairNone, c.listWaitingRemedies()...)
		}
	}

	if len(v.MapVoters) > 1 && v.Spare() < 1 {
		c.reportNotice("no other voter may fail: without a majority of the voters, nothing can be changed.")
	}
}

// reportCandidate reports a health condition of candidate n, with the same wording as the cluster
// status. It sets no automatic repair, because the remedies need an administrator's decision.
func (c *check) reportCandidate(n *state.Node, condition health.Condition) {
	c.reportNode(n, wire.CodeClusterConfig, "%s", condition.Describe().Text).
		setCondition(condition).setRemedies(RepairNone, condition.ListRemediesIn(c.s, n)...)
}

// How many times, and at what interval, awaitVoters polls while the master adjusts the set of voters in
// the background after a role change.
const (
	votingTries = 15
	votingPause = 200 * time.Millisecond
)

// awaitVoters waits briefly for any change to the set of voters to finish, and returns the latest view
// of them. In the middle of a change, the cluster may be unable to survive the loss of a voter.
func (c *check) awaitVoters(ctx context.Context) roles.View {
	for try := 1; ; try++ {
		v := c.ask.Voting(ctx)
		behind := slices.ContainsFunc(v.Candidates, func(id cluster.NodeID) bool {
			_, heard := c.answers[id] // do not wait for a node that is down
			return heard && !c.rejectedByPeers[id] && id != v.Leader && (!v.Reachable(id) || !v.CaughtUp(id))
		})
		if try == votingTries || (!behind && roles.NextVoters(v).Kind == roles.VoterNone) {
			return v
		}

		if task.Pause(ctx, votingPause, nil) != nil {
			return v
		}
	}
}

func (c *check) nameNode(id cluster.NodeID) string {
	if n := c.s.Node(id); n != nil {
		return string(n.Name)
	}
	return id.String()
}
