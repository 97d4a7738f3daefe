package verify

import (
	"context"
	"math/rand/v2"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/task"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// maxInbound limits the probing nodes, because more parallel handshakes could time out on a healthy master.
const maxInbound = 32

// inboundProbe tests whether a node can connect to the masterd of a candidate. Such connections need a
// test of their own. A firewall that blocks them does not affect raft or the distribution of maps,
// because the master opens those connections itself, and keeps them open.
type inboundProbe struct {
	from, to *state.Node
	reply    rpc.ProbeReply
	err      error
}

// planInbound selects up to maxInbound nodes that will try to connect to the master: the voters, the
// nodes that could not connect in an earlier run, and a random sample of the other nodes.
// It considers only nodes with the newest map and roster.
func (c *check) planInbound() (all []*inboundProbe) {
	master := c.s.Node(c.held.Master)
	if master == nil {
		return nil
	}

	c.forEachAnswer(func(n *state.Node, a rpc.NodeState) {
		if n.UUID != master.UUID && n.Joined && c.hasNewestRoster(a) {
			all = append(all, &inboundProbe{from: n, to: master})
		}
	})
	if len(all) <= maxInbound {
		return all
	}

	hasFailed := map[cluster.NodeID]bool{}
	for _, e := range c.listEarlier() {
		hasFailed[e.Node.ID] = hasFailed[e.Node.ID] || e.Check == state.CheckConnection
	}

	rand.Shuffle(len(all), func(a, b int) { all[a], all[b] = all[b], all[a] })
	voters := slices.DeleteFunc(slices.Clone(all), func(p *inboundProbe) bool { return !p.from.Voter })
	others := slices.DeleteFunc(all, func(p *inboundProbe) bool { return p.from.Voter })
	failed := slices.DeleteFunc(slices.Clone(others), func(p *inboundProbe) bool { return !hasFailed[p.from.UUID] })
	others = slices.DeleteFunc(others, func(p *inboundProbe) bool { return hasFailed[p.from.UUID] })
	return slices.Concat(voters, failed, others)[:maxInbound]
}

// hasNewestRoster reports whether the node that gave the answer a has the newest map and roster, which
// contain the candidates' current addresses and certificates.
func (c *check) hasNewestRoster(a rpc.NodeState) bool {
	return a.Version == c.held.At() && a.Roster == c.held.Roster
}

func (c *check) probeInbound(ctx context.Context, all []*inboundProbe) {
	ctx, cancel := context.WithTimeout(ctx, singleProbeTimeout)
	defer cancel()

	task.ForEach(all, task.Unlimited, func(_ int, p *inboundProbe) {
		p.reply, p.err = c.ask.Probe(ctx, p.from.UUID, rpc.ProbeRequest{Calls: []cluster.NodeID{}, Logins: []cluster.NodeID{}, Masterd: p.to.UUID})
	})
}

// reportInbound reports the nodes that cannot connect to the master. This is a warning rather than an
// error, because revocations still reach those nodes.
func (c *check) reportInbound(all []*inboundProbe) {
	defer c.beginCheck(state.CheckConnection)()

	var unasked []string
	for _, p := range all {
		if p.err != nil {
			unasked = append(unasked, string(p.from.Name))
		} else if why := p.reply.MasterdError; why != "" {
			cause := "cannot connect to " + string(p.to.Name) + " for certificates, grants and gossip keys"
			c.addFinding("WARNING", wire.CodeNodeNet, "node", string(p.from.Name), cause+": "+why).setCause(cause, why).setPeer(p.to).
				setRemedy(RepairNone, "let all nodes reach %s through firewalls and NAT; it uses %s", p.to.Name, finding.DescribePorts(p.to.Ports))
		}
	}

	if len(unasked) > 0 {
		c.reportNotice("Not checked: whether " + joinNames(unasked) + " can connect to the master.")
	}
}
