package verify

import (
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// planVoterLinks plans a connection from each voter to the masterd of each other voter. Only an election
// needs these connections, so a firewall that blocks them goes unnoticed until the master fails. The
// connections to the master are left to planInbound.
//
// It must run after checkVoters. A voter whose masterd is already reported as faulty is not a target.
func (c *check) planVoterLinks() (all []*inboundProbe) {
	var voters []*state.Node
	c.forEachAnswer(func(n *state.Node, a rpc.NodeState) {
		if slices.Contains(c.voting.MapVoters, n.UUID) && c.hasNewestRoster(a) {
			voters = append(voters, n)
		}
	})

	for _, to := range voters {
		if to.UUID == c.held.Master || !c.hasWorkingMasterd(to.UUID) {
			continue
		}
		for _, from := range voters {
			if from != to {
				all = append(all, &inboundProbe{from: from, to: to})
			}
		}
	}
	return all
}

// hasWorkingMasterd reports whether the masterd of the candidate id answers the master, according to
// the earlier checks.
func (c *check) hasWorkingMasterd(id cluster.NodeID) bool {
	return c.voting.Reachable(id) && !c.rejectedByPeers[id] && c.answers[id].MasterdDamage == "" && !c.ask.IsEvicted(id)
}

// reportVoterLinks warns of each voter that cannot connect to another voter. This is not an error,
// because the cluster works for as long as its master does.
func (c *check) reportVoterLinks(all []*inboundProbe) {
	defer c.beginCheck(state.CheckConnection)()

	var unasked []string
	for _, p := range all {
		if p.err != nil {
			unasked = append(unasked, string(p.from.Name))
		} else if why := p.reply.MasterdError; why != "" {
			cause := "cannot connect to the voter " + string(p.to.Name) + ", so the election of a new master may fail"
			c.addFinding("WARNING", wire.CodeNodeNet, "node", string(p.from.Name), cause+": "+why).setCause(cause, why).setPeer(p.to).
				setRemedy(RepairNone, "let all master candidates reach TCP port %d of %s through firewalls and NAT", p.to.Ports.Masterd, p.to.Name)
		}
	}

	if len(unasked) > 0 {
		slices.Sort(unasked)
		c.reportNotice("Not checked: whether " + joinNames(slices.Compact(unasked)) + " can connect to the other voters.")
	}
}
