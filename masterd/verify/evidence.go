package verify

import (
	"slices"

	"rolekey/cluster"
	"rolekey/internal/lastverify"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// extent says how much of a check a run has made on one node.
type extent int

const (
	notRun   extent = iota
	partial         // the check ran, but lacked a part of its evidence
	complete        // the check ran, or does not apply
)

// rateExtent returns the extent of a check that has run if hasRun is true, and had all its evidence if
// isWhole is true, too.
func rateExtent(hasRun, isWhole bool) extent {
	switch {
	case !hasRun:
		return notRun
	case !isWhole:
		return partial
	}
	return complete
}

// evidence indexes what a run has learned, to decide which checks it has made on which nodes.
type evidence struct {
	*check
	strays   *strayKeys
	services *grantReports

	// decided holds the tests that gave a clear result, whether good or bad. Each test is also entered with
	// a zero peer.
	decided map[test]bool

	// unrepeated holds both nodes of each login that failed in an earlier run, and was not attempted in this
	// one. It omits a node if the other node of the login is offline.
	unrepeated map[cluster.NodeID]bool

	offered map[cluster.NodeID]bool // nodes to which another node was asked to offer an unknown key
	refusal masterProbes
}

// test identifies an attempt by the members of the lastverify.Open that it would lead to.
type test struct {
	check      lastverify.Check
	node, peer cluster.NodeID
}

// collectEvidence must be called after all checks. made holds the test logins of the run.
func (c *check) collectEvidence(a *attempts, made []*login, strays *strayKeys, services *grantReports) *evidence {
	v := &evidence{
		check:      c,
		strays:     strays,
		services:   services,
		decided:    map[test]bool{},
		unrepeated: map[cluster.NodeID]bool{},
		offered:    map[cluster.NodeID]bool{},
		refusal:    a.own,
	}

	v.addLogins(made)
	v.addProbes(a.probes)
	v.addOffers(a.offers)
	for _, p := range slices.Concat(a.inbound, a.voterLinks) {
		v.addTest(p.err == nil, lastverify.CheckConnection, p.from.UUID, p.to.UUID)
	}
	return v
}

func (v *evidence) addTest(isDecided bool, name lastverify.Check, node, peer cluster.NodeID) {
	if isDecided {
		v.decided[test{name, node, peer}] = true
		v.decided[test{check: name, node: node}] = true
	}
}

func isDecision(o rpc.LoginOutcome) bool { return o == rpc.LoginRefused || o == rpc.LoginAdmitted }

func (v *evidence) addLogins(made []*login) {
	isAttempted := map[lastverify.Login]bool{}
	for _, l := range made {
		isAttempted[l.identify()] = l.wasAttempted()
		v.offered[l.to.UUID] = !v.forbidsReach()
		v.addTest(l.wasAttempted() && l.address == 0, lastverify.CheckLogin, l.to.UUID, l.from.UUID)
		v.addTest(isDecision(l.unknownKey), lastverify.CheckUnknownKey, l.to.UUID, l.from.UUID)
		v.addTest(isDecision(l.ownKey), lastverify.CheckForbiddenLogin, l.to.UUID, l.from.UUID)
	}

	for _, l := range v.listEarlierFailures() {
		if !isAttempted[l.identify()] {
			v.unrepeated[l.from.UUID] = v.unrepeated[l.from.UUID] || !l.to.Flags.Offline
			v.unrepeated[l.to.UUID] = v.unrepeated[l.to.UUID] || !l.from.Flags.Offline
		}
	}
}

func (v *evidence) addProbes(probes []*peerProbe) {
	isAnswer := func(code cluster.Code) bool { return code != cluster.CodeUnavailable && code != cluster.CodeBusy }
	for _, p := range probes {
		v.offered[p.to.UUID] = v.offered[p.to.UUID] || p.login
		if p.err != nil {
			continue
		}

		for _, r := range p.reply.Calls {
			v.addTest(r.Node == p.to.UUID && isAnswer(r.Identity) && isAnswer(r.Nothing), lastverify.CheckRefusedCalls, p.to.UUID, p.from.UUID)
		}
		for _, r := range p.reply.Logins {
			v.addTest(p.login && r.Node == p.to.UUID && isDecision(r.Outcome), lastverify.CheckUnknownKey, p.to.UUID, p.from.UUID)
		}
	}
}

func (v *evidence) addOffers(offers []*ownOffer) {
	for _, o := range offers {
		v.addTest(isDecision(o.result.Stranger), lastverify.CheckOwnSSHD, o.node.UUID, cluster.NodeID{})
		for _, id := range o.keysOf {
			v.addTest(o.result.Stranger == rpc.LoginRefused && o.result.Error == "", lastverify.CheckOwnSSHD, o.node.UUID, id)
		}
	}
}

// hasRepeated reports whether the run has made the check of e again, or that check does not apply any
// more. The node of e must be zero or a member of the cluster.
func (v *evidence) hasRepeated(e lastverify.Open) bool {
	if e.Node != (lastverify.Member{}) {
		got := v.rateCheck(e)
		return got == complete || (got == partial && e.Partial)
	}

	return !slices.ContainsFunc(v.listOnline(), func(n *state.Node) bool {
		e.Node = n.AsMember()
		return v.rateCheck(e) == notRun
	})
}

// rateCheck returns the extent to which the run has made the check of e on the node of e.
func (v *evidence) rateCheck(e lastverify.Open) extent {
	n := v.s.FindMember(e.Node)
	if n == nil || !v.isApplicable(e, n) {
		return complete
	}

	a, hasAnswered := v.answers[n.UUID]
	facts, hasFacts := v.facts[n.UUID]
	switch e.Check {
	case lastverify.CheckCluster:
		return complete
	case lastverify.CheckState, lastverify.CheckAddress:
		return rateExtent(hasAnswered, true)
	case lastverify.CheckAuthorizedKeys:
		return rateExtent(hasAnswered, !v.isUnread(a))
	case lastverify.CheckMasterd:
		return rateExtent(hasFacts, !v.hasMissed(n) && (facts.StartFiles == nil || facts.StartFiles.Unchecked == ""))
	case lastverify.CheckFiles:
		return rateExtent(hasFacts, true)
	case lastverify.CheckDerivedFiles:
		return rateExtent(hasFacts, v.hasComparableFiles(n) && !v.keyless[n.UUID])
	case lastverify.CheckMachine:
		return rateExtent(hasFacts, !facts.MachineUnchecked && !hasFailedWrite(a, facts))
	case lastverify.CheckKeyCopies:
		return rateExtent(hasFacts, len(facts.Unsearched) == 0)
	case lastverify.CheckRootKeys:
		return v.strays.searched[n.UUID]
	}
	return rateExtent(hasAnswered && v.hasResult(e, n), true)
}

// isApplicable reports whether the cluster's settings and roles still call for the check of e on node n.
func (v *evidence) isApplicable(e lastverify.Open, n *state.Node) bool {
	peer := v.s.FindMember(e.Peer)
	hasPeer := e.Peer != (lastverify.Member{})
	usesSSH := v.s.Params.SSHSetup

	switch e.Check {
	case lastverify.CheckAddress:
		return v.s.Params.MasterAddress != nil
	case lastverify.CheckAuthorizedKeys, lastverify.CheckUnknownKey:
		return usesSSH
	case lastverify.CheckRootKeys:
		return v.strays.isWanted(e.Key)
	case lastverify.CheckGossip:
		return !hasPeer || (peer != nil && !peer.Flags.Offline)
	case lastverify.CheckLock, lastverify.CheckTPM:
		return v.s.Lock.On && n.Flags.MasterCandidate
	case lastverify.CheckServices:
		return v.s.Grants != nil
	case lastverify.CheckConnection:
		return peer != nil && (peer.UUID == v.held.Master || (peer.Voter && n.Voter))
	case lastverify.CheckOwnSSHD:
		return usesSSH && (!hasPeer || (peer != nil && slices.Contains(v.listBarred(), peer.UUID)))
	case lastverify.CheckLogin:
		return slices.ContainsFunc(v.s.Candidates(), func(from *state.Node) bool { return from.UUID != n.UUID && v.permitsLogin(from) })
	case lastverify.CheckFailedLogins:
		return usesSSH && !v.forbidsReach()
	case lastverify.CheckForbiddenLogin:
		return v.forbidsReach() && (!hasPeer || (peer != nil && v.isLoginSource(peer)))
	}
	return true
}

// hasResult reports whether the check of e gave a result for node n, which has answered. It is false for
// a check that this release does not know.
func (v *evidence) hasResult(e lastverify.Open, n *state.Node) bool {
	isDecided := v.decided[test{e.Check, n.UUID, e.Peer.ID}]
	lock, isAsked := v.locks[n.UUID]
	hasLockReply := isAsked && lock.err == nil

	switch e.Check {
	case lastverify.CheckGossip:
		_, hasFacts := v.facts[n.UUID]
		_, hasPeerFacts := v.facts[e.Peer.ID]
		return hasFacts && (hasPeerFacts || e.Peer.ID.IsZero())
	case lastverify.CheckLock:
		return hasLockReply && !v.rejectedByPeers[n.UUID]
	case lastverify.CheckTPM:
		return hasLockReply && slices.Contains([]rpc.TPMStatus{"", rpc.TPMUnlocks, rpc.TPMStale, rpc.TPMNoHelper}, lock.TPM.Status)
	case lastverify.CheckServices:
		return v.services.checked[n.UUID]
	case lastverify.CheckHooks:
		return !v.withoutHooks[n.Name]
	case lastverify.CheckConnection, lastverify.CheckOwnSSHD, lastverify.CheckLogin:
		return isDecided
	case lastverify.CheckFailedLogins:
		return !v.unrepeated[n.UUID]
	case lastverify.CheckRefusedCalls:
		if peer := v.s.FindMember(e.Peer); peer != nil && v.isProbeSource(peer) {
			return isDecided
		}
		return v.refusal.hasTested(n.UUID)
	case lastverify.CheckUnknownKey:
		return v.opts.FailingLogins && v.hasOfferedUnknownKey(n, v.s.FindMember(e.Peer))
	case lastverify.CheckForbiddenLogin:
		return v.opts.FailingLogins && (isDecided || (v.hasStrictPenalties(n) && v.hasAskedOwnSSHD(n)))
	}
	return false
}

// hasOfferedUnknownKey reports whether the sshd of n has decided on an unknown key from the node peer,
// which may be nil. If peer cannot make that test any more, any other node counts. If no node can, the
// offer that n makes to its own sshd counts.
func (v *evidence) hasOfferedUnknownKey(n, peer *state.Node) bool {
	if peer != nil {
		canProbe := v.isProbeSource(peer) && !v.forbidsReach() && !v.hasStrictPenalties(n)
		if canProbe || v.permitsLogin(peer) {
			return v.decided[test{lastverify.CheckUnknownKey, n.UUID, peer.UUID}]
		}
	}

	if v.offered[n.UUID] {
		return v.decided[test{check: lastverify.CheckUnknownKey, node: n.UUID}]
	}
	return v.hasAskedOwnSSHD(n)
}

func (v *evidence) hasAskedOwnSSHD(n *state.Node) bool {
	return v.decided[test{check: lastverify.CheckOwnSSHD, node: n.UUID}]
}
