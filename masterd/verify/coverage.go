package verify

import (
	"slices"

	"rolekey/internal/report/fault"
	"rolekey/masterd/state"
)

// describeCoverage returns what this run leaves for the next one: the nodes that it missed, and the
// logins to repeat. made holds the test logins of this run.
func (c *check) describeCoverage(made []*login) (left state.VerifyCoverage) {
	for _, n := range c.s.SortedNodes() {
		if c.hasMissed(n) {
			left.Missed = append(left.Missed, n.UUID)
		}
	}

	// A login of an earlier run stays on the list until an attempt shows that it no longer fails.
	hasPassed := map[state.VerifyLogin]bool{}
	for _, l := range made {
		hasPassed[l.identify()] = l.wasAttempted() && !l.hasFailed()
	}
	for _, l := range c.listEarlierFailures() {
		if !hasPassed[l.identify()] {
			left.AddLogins(l.identify())
		}
	}

	for _, l := range made {
		if l.hasFailed() && c.permitsLogin(l.from) {
			left.AddLogins(l.identify())
		}
	}
	return left
}

// hasMissed reports whether this run could not check node n: it is offline, did not answer or did not
// report on its files. A candidate whose masterd is locked or does not run counts as missed, too.
func (c *check) hasMissed(n *state.Node) bool {
	a, hasAnswered := c.answers[n.UUID]
	_, hasFacts := c.facts[n.UUID]
	lacksMasterd := a.MasterdLocked || (n.Flags.MasterCandidate && len(a.Client) == 0)
	return !hasAnswered || !hasFacts || lacksMasterd
}

// permitsLogin reports whether the map lets node from log in to the other nodes.
func (c *check) permitsLogin(from *state.Node) bool {
	return c.s.Params.SSHSetup && !c.forbidsReach() && c.isLoginSource(from)
}

// listEarlierFailures returns the logins that failed in earlier runs and that the map still permits. If
// the target no longer has the address of such a login, the login goes to the target's first address.
func (c *check) listEarlierFailures() (list []*login) {
	if c.s.LastVerify == nil {
		return nil
	}
	for _, l := range c.s.LastVerify.FailedLogins {
		if from, to := c.s.Node(l.From), c.s.Node(l.To); from != nil && to != nil && c.permitsLogin(from) {
			list = append(list, &login{from: from, to: to, address: max(slices.Index(to.Addresses, l.Address), 0)})
		}
	}
	return slices.DeleteFunc(list, func(l *login) bool { return !canTryAddress(l.from, l.to, l.address) })
}

// addRepeats adds the logins that failed in earlier runs to planned, if both their nodes have answered.
// It also adds those that should have failed, but did not. Each run picks other sources, so without the
// repeats a finding would stay after its repair.
func (c *check) addRepeats(planned []*login) []*login {
	isPlanned := map[state.VerifyLogin]bool{}
	for _, l := range planned {
		isPlanned[l.identify()] = true
	}

	repeats := c.listEarlierFailures()
	for _, l := range slices.Concat(c.listOpenLinks(state.CheckUnknownKey), c.listOpenLinks(state.CheckForbiddenLogin)) {
		repeats = append(repeats, &login{from: c.s.Node(l.from), to: c.s.Node(l.to)})
	}

	sources := c.listSources()
	for _, l := range repeats {
		if _, hasAnswered := c.answers[l.to.UUID]; hasAnswered && slices.Contains(sources, l.from) && !isPlanned[l.identify()] {
			isPlanned[l.identify()] = true
			planned = append(planned, l)
		}
	}
	return planned
}

// identify returns the source, the target and the address of l in the form that the state stores.
func (l *login) identify() state.VerifyLogin {
	return state.VerifyLogin{From: l.from.UUID, To: l.to.UUID, Address: l.to.Addresses[l.address]}
}

func (l *login) wasAttempted() bool { return l.err == nil && !l.skipped }

// hasFailed reports whether l was attempted and failed. It is no failure if sshd has no algorithm in
// common with the test client, since ssh(1) may still be able to connect.
func (l *login) hasFailed() bool {
	return l.wasAttempted() && l.problem != "" && l.obstacle != fault.NoCommonAlgorithm
}
