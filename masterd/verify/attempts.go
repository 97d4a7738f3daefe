package verify

import (
	"context"
	"slices"
	"sync"

	"rolekey/cluster"
	"rolekey/internal/task"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// attempts holds the logins that must succeed, and the logins and calls that nodes must
// refuse. They take the most time, mainly because of sshd, so they run in the background
// during the other checks. The report lists their results afterwards.
type attempts struct {
	logins  []*login
	probes  []*peerProbe
	offers  []*ownOffer
	inbound []*inboundProbe
	own     masterProbes
	running task.Fanout // the attempts of other nodes
}

// startAttempts starts the attempts of other nodes. Until finishAttempts returns, do not use
// these attempts, and do not change the fields of c that they read.
func (c *check) startAttempts(ctx context.Context) *attempts {
	a := &attempts{probes: c.planProbes()}
	a.inbound = c.planInbound()
	a.running.Go(func() { c.probeInbound(ctx, a.inbound) })
	if c.s.Params.SSHSetup {
		c.planSSH(a, int(runCount.Add(1)))
	}
	a.running.Go(func() { c.makeOwnOffers(ctx, a.offers) })
	list := append(c.makeLoginAttempts(ctx, a.logins), c.makeProbeAttempts(rpc.WithRequestID(ctx, c.id), a.probes)...)
	a.running.Go(func() { // finishAttempts waits for it
		runAttempts(list)
		for next := c.planFurtherLogins(a.logins); len(next) > 0; next = c.planFurtherLogins(a.logins) {
			runAttempts(c.makeLoginAttempts(ctx, next))
			a.logins = append(a.logins, next...)
		}
	})
	return a
}

// planSSH selects the connections to sshd. Without FailingLogins, each one from a node's address is
// a login that must succeed.
func (c *check) planSSH(a *attempts, turn int) {
	a.offers = c.planOwnOffers(turn)
	switch {
	case !c.forbidsReach():
		a.logins = c.planLogins(turn)
		if c.opts.FailingLogins {
			c.chooseLoginProbes(a, turn)
		}
	case c.opts.FailingLogins: // each failed login counts against the address at sshd, so one is enough
		a.logins = slices.DeleteFunc(c.planLogins(turn), func(l *login) bool { return l.address > 0 || c.hasStrictPenalties(l.to) })
	}
}

// chooseLoginProbes selects the regular nodes that also try to log in; with AllPairs all of
// them. The candidate that logs in to an sshd offers it an unknown key first, so this is
// only needed for an sshd that treats other clients differently, or to which no candidate
// logs in.
func (c *check) chooseLoginProbes(a *attempts, turn int) {
	tried := map[*state.Node]bool{}
	for _, l := range a.logins {
		tried[l.to] = true
	}
	n := (len(c.answers) + nodesPerLogin - 1) / nodesPerLogin
	for i, p := range a.probes {
		p.login = c.opts.AllPairs || !tried[p.to] || (i-turn*n%len(a.probes)+len(a.probes))%len(a.probes) < n
		p.login = p.login && !c.hasStrictPenalties(p.to)
		tried[p.to] = true
	}
}

// nodesPerLogin determines how many regular nodes try to log in: one for so many nodes.
const nodesPerLogin = 8

// finishAttempts makes this node's own attempts, and waits for those of the others.
func (c *check) finishAttempts(ctx context.Context, a *attempts) {
	defer a.running.Wait()
	a.own = c.probeFromMaster(rpc.WithRequestID(ctx, c.id))
}

// nodeSet records nodes whose sshd does not answer, while the attempts are still running.
type nodeSet struct{ nodes sync.Map }

func (m *nodeSet) addNode(id cluster.NodeID) { m.nodes.Store(id, true) }

func (m *nodeSet) hasNode(id cluster.NodeID) bool {
	_, ok := m.nodes.Load(id)
	return ok
}

// hasStrictPenalties reports whether a login that must fail would get its node blocked by an sshd.
func (c *check) hasStrictPenalties(n *state.Node) bool { return c.answers[n.UUID].StrictPenalties }
