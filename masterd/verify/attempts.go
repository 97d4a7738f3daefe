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

// attempts holds the live access tests of one run: SSH logins that must succeed, and logins and RPC
// calls that nodes must refuse. These tests are the slowest part of verify, mainly because of sshd, so
// they run in the background during the other checks and are reported afterwards.
type attempts struct {
	logins     []*login
	probes     []*peerProbe
	offers     []*ownOffer
	inbound    []*inboundProbe
	voterLinks []*inboundProbe
	own        masterProbes
	running    task.Fanout // goroutines that ask other nodes to make their attempts
}

// startAttempts plans the test logins and calls that other nodes make, and starts them in the
// background. Until finishAttempts returns, the caller must not access the returned attempts, or change
// the fields of c that the background goroutines read.
func (c *check) startAttempts(ctx context.Context) *attempts {
	a := &attempts{probes: c.planProbes()}
	a.inbound = c.planInbound()
	a.running.Go(func() { c.probeInbound(ctx, a.inbound) })

	if c.s.Params.SSHSetup {
		c.planSSH(a, int(runCount.Add(1)))
	}
	a.running.Go(func() { c.makeOwnOffers(ctx, a.offers) })

	list := append(c.makeLoginAttempts(ctx, a.logins), c.makeProbeAttempts(rpc.WithRequestID(ctx, c.id), a.probes)...)
	a.running.Go(func() { // finishAttempts waits for this goroutine
		runAttempts(list)
		for next := c.planFurtherLogins(a.logins); len(next) > 0; next = c.planFurtherLogins(a.logins) {
			runAttempts(c.makeLoginAttempts(ctx, next))
			a.logins = append(a.logins, next...)
		}
	})

	return a
}

// planSSH plans the test connections to sshd, and adds them to the given attempts. The argument runCount
// counts the runs of verify, and varies the choice of nodes.
//
// By default, nodes try a login over the network only if it is expected to succeed, and test
// unauthorized keys over loopback. The FailingLogins option adds network logins that are expected to
// fail.
func (c *check) planSSH(a *attempts, runCount int) {
	a.offers = c.planOwnOffers(runCount)
	switch {
	case !c.forbidsReach():
		a.logins = c.planLogins(runCount)
		if c.opts.FailingLogins {
			c.chooseLoginProbes(a, runCount)
		}
	case c.opts.FailingLogins:
		// SSH between nodes is forbidden, so these logins must fail. sshd counts each failure against
		// the source address, so try only the first address of each target, and skip targets whose sshd
		// would block the source.
		a.logins = slices.DeleteFunc(c.planLogins(runCount), func(l *login) bool { return l.address > 0 || c.hasStrictPenalties(l.to) })
	}
}

// chooseLoginProbes adds an unauthorized SSH login to some probes. In a probe, a regular node tests
// that a target node refuses its calls.
//
// The function picks a rotating sample of the probes, or all of them with the AllPairs option. If no
// candidate logs in to a target, it also picks one probe for that target. It adds the probes whose login
// was admitted in an earlier run. A target is excluded if a failed login would make its sshd block the
// source node.
//
// A sample is enough, because each candidate already offers an unknown key before logging in. The extra
// logins matter only if an sshd treats other clients differently, or if no candidate tests that sshd.
func (c *check) chooseLoginProbes(a *attempts, runCount int) {
	tried := map[*state.Node]bool{}
	for _, l := range a.logins {
		tried[l.to] = true
	}
	n := (len(c.answers) + nodesPerLogin - 1) / nodesPerLogin
	admitted := c.listOpenLinks(state.CheckUnknownKey)
	for i, p := range a.probes {
		p.login = c.opts.AllPairs || !tried[p.to] || (i-runCount*n%len(a.probes)+len(a.probes))%len(a.probes) < n
		p.login = p.login || slices.Contains(admitted, link{p.from.UUID, p.to.UUID})
		p.login = p.login && !c.hasStrictPenalties(p.to)
		tried[p.to] = true
	}
}

// nodesPerLogin sets the sample size for unauthorized test logins: regular nodes try one such login per
// this many nodes in the cluster.
const nodesPerLogin = 8

// finishAttempts makes the master's own test calls, has the voters connect to each other, and waits for
// the attempts that startAttempts began in the background. It must run after checkVoters.
func (c *check) finishAttempts(ctx context.Context, a *attempts) {
	defer a.running.Wait()
	a.voterLinks = c.planVoterLinks()
	a.running.Go(func() { c.probeInbound(ctx, a.voterLinks) })
	a.own = c.probeFromMaster(rpc.WithRequestID(ctx, c.id))
}

// nodeSet is a set of nodes that is safe for concurrent use. Running login tests use it to record the
// nodes whose sshd does not answer.
type nodeSet struct{ nodes sync.Map }

func (m *nodeSet) addNode(id cluster.NodeID) { m.nodes.Store(id, true) }

func (m *nodeSet) hasNode(id cluster.NodeID) bool {
	_, ok := m.nodes.Load(id)
	return ok
}

// hasStrictPenalties reports whether the sshd of n penalizes failed logins so strictly that a
// deliberately failing test login would get the source node blocked.
func (c *check) hasStrictPenalties(n *state.Node) bool { return c.answers[n.UUID].StrictPenalties }
