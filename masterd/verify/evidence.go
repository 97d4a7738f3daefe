package verify

import (
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/health"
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

	// cutOff holds the tests that must be refused, and that did not arrive. A firewall between nodes is
	// allowed, and is a common repair, so another test of the same node counts instead.
	cutOff map[test]bool

	// unrepeated holds both nodes of each login that failed in an earlier run, and was not attempted in this
	// one. It omits a node if the other node of the login is offline.
	unrepeated map[cluster.NodeID]bool

	offered map[cluster.NodeID]bool // nodes to which another node should have offered an unknown key
	refusal masterProbes
}

// test identifies an attempt by the members of the state.OpenFinding that it would lead to.
type test struct {
	check      state.VerifyCheck
	node, peer cluster.NodeID
}

// collectEvidence must be called after all checks. made holds the test logins of the run.
func (c *check) collectEvidence(a *attempts, made []*login, strays *strayKeys, services *grantReports) *evidence {
	v := &evidence{
		check:      c,
		strays:     strays,
		services:   services,
		decided:    map[test]bool{},
		cutOff:     map[test]bool{},
		unrepeated: map[cluster.NodeID]bool{},
		offered:    map[cluster.NodeID]bool{},
		refusal:    a.own,
	}

	v.addLogins(made)
	v.addProbes(a.probes)
	v.addOffers(a.offers)
	for _, p := range slices.Concat(a.inbound, a.voterLinks) {
		v.addTest(p.err == nil, state.CheckConnection, p.from.UUID, p.to.UUID)
	}
	return v
}

func (v *evidence) addTest(isDecided bool, name state.VerifyCheck, node, peer cluster.NodeID) {
	if isDecided {
		v.decided[test{name, node, peer}] = true
		v.decided[test{check: name, node: node}] = true
	}
}

func isDecision(o rpc.LoginOutcome) bool { return o == rpc.LoginRefused || o == rpc.LoginAdmitted }

func (v *evidence) addLogins(made []*login) {
	isAttempted := map[state.VerifyLogin]bool{}
	for _, l := range made {
		isAttempted[l.identify()] = l.wasAttempted()
		v.offered[l.to.UUID] = !v.forbidsReach()
		v.addTest(l.wasAttempted() && l.address == 0, state.CheckLogin, l.to.UUID, l.from.UUID)
		v.addTest(isDecision(l.unknownKey), state.CheckUnknownKey, l.to.UUID, l.from.UUID)
		v.addTest(isDecision(l.ownKey) && !l.isReused, state.CheckForbiddenLogin, l.to.UUID, l.from.UUID)
		v.cutOff[test{state.CheckForbiddenLogin, l.to.UUID, l.from.UUID}] = l.ownKey == rpc.LoginCutOff || (l.skipped && l.err == nil)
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
		to, from := p.to.UUID, p.from.UUID
		isCallCutOff, isLoginCutOff := p.skipped == noAnswer, p.skipped == noAnswer
		if p.err == nil {
			for _, r := range p.reply.Calls {
				v.addTest(r.Node == to && isAnswer(r.Identity) && isAnswer(r.Nothing), state.CheckRefusedCalls, to, from)
				isCallCutOff = r.Identity == cluster.CodeUnavailable
			}
			for _, r := range p.reply.Logins {
				v.addTest(p.login && r.Node == to && isDecision(r.Outcome) && r.AgeSeconds == 0, state.CheckUnknownKey, to, from)
				isLoginCutOff = r.Outcome == rpc.LoginCutOff
			}
		}

		v.cutOff[test{state.CheckRefusedCalls, to, from}] = isCallCutOff
		v.cutOff[test{state.CheckUnknownKey, to, from}] = isLoginCutOff
		v.offered[to] = v.offered[to] || (p.login && !isLoginCutOff)
	}
}

func (v *evidence) addOffers(offers []*ownOffer) {
	for _, o := range offers {
		v.addTest(isDecision(o.result.Stranger), state.CheckOwnSSHD, o.node.UUID, cluster.NodeID{})
		for _, id := range o.keysOf {
			v.addTest(o.result.Stranger == rpc.LoginRefused && o.result.Error == "", state.CheckOwnSSHD, o.node.UUID, id)
		}
	}
}

// hasRepeated reports whether the run has made the check of e again, or that check does not apply any
// more.
func (v *evidence) hasRepeated(e state.OpenFinding) bool {
	if e.Node != (state.VerifyMember{}) {
		got := v.rateCheck(e)
		return got == complete || (got == partial && e.Partial)
	}

	return !slices.ContainsFunc(v.listOnline(), func(n *state.Node) bool {
		e.Node = n.AsMember()
		return v.rateCheck(e) == notRun
	})
}

// rateCheck returns the extent to which the run has made the check of e on the node of e.
func (v *evidence) rateCheck(e state.OpenFinding) extent {
	if !health.IsApplicable(e, v.s) {
		return complete
	}

	n := v.s.FindMember(e.Node)
	a, hasAnswered := v.answers[n.UUID]
	facts, hasFacts := v.facts[n.UUID]
	switch e.Check {
	case state.CheckCluster:
		return complete
	case state.CheckState:
		return rateExtent(hasAnswered, !v.outdated[n.UUID])
	case state.CheckAddress:
		return rateExtent(hasAnswered, true)
	case state.CheckAuthorizedKeys:
		return rateExtent(hasAnswered && a.SSHSetup, !v.isUnread(a))
	case state.CheckMasterd, state.CheckCandidate:
		return rateExtent(hasFacts, !v.hasMissed(n) && (facts.StartFiles == nil || facts.StartFiles.Unchecked == ""))
	case state.CheckFiles:
		return rateExtent(hasFacts, true)
	case state.CheckDerivedFiles:
		return rateExtent(hasFacts, v.hasComparableFiles(n) && !v.keyless[n.UUID])
	case state.CheckMachine:
		return rateExtent(hasFacts, !facts.MachineUnchecked && !hasFailedWrite(a, facts))
	case state.CheckKeyCopies:
		return rateExtent(hasFacts, len(facts.Unsearched) == 0)
	case state.CheckRootKeys:
		if !v.strays.isWanted(e.Key) { // the key has expired, so it belongs to the list of remaining access
			return complete
		}
		return v.strays.searched[n.UUID]
	}
	return rateExtent(hasAnswered && v.hasResult(e, n), true)
}

// hasResult reports whether the check of e gave a result for node n, which has answered. It is false for
// a check that this release does not know.
func (v *evidence) hasResult(e state.OpenFinding, n *state.Node) bool {
	same := test{e.Check, n.UUID, e.Peer.ID}
	isDecided := v.decided[same]
	lock, isAsked := v.locks[n.UUID]
	hasLockReply := isAsked && lock.err == nil

	switch e.Check {
	case state.CheckGossip:
		_, hasFacts := v.facts[n.UUID]
		_, hasPeerFacts := v.facts[e.Peer.ID]
		return hasFacts && (hasPeerFacts || e.Peer.ID.IsZero())
	case state.CheckLock:
		return hasLockReply && !v.rejectedByPeers[n.UUID]
	case state.CheckTPM:
		return hasLockReply && slices.Contains([]rpc.TPMStatus{"", rpc.TPMUnlocks, rpc.TPMStale, rpc.TPMNoHelper}, lock.TPM.Status)
	case state.CheckServices:
		return v.services.checked[n.UUID]
	case state.CheckHooks:
		return !v.withoutHooks[n.Name]
	case state.CheckConnection, state.CheckOwnSSHD, state.CheckLogin:
		return isDecided
	case state.CheckFailedLogins:
		return !v.unrepeated[n.UUID]
	case state.CheckRefusedCalls:
		if peer := v.s.FindMember(e.Peer); peer != nil && v.isProbeSource(peer) && !v.cutOff[same] {
			return isDecided
		}
		return v.refusal.hasTested(n.UUID)
	case state.CheckUnknownKey:
		return v.opts.FailingLogins && v.hasOfferedUnknownKey(n, v.s.FindMember(e.Peer))
	case state.CheckForbiddenLogin:
		isImpossible := v.hasStrictPenalties(n) || v.cutOff[same]
		return v.opts.FailingLogins && (isDecided || (isImpossible && v.hasAskedOwnSSHD(n)))
	}
	return false
}

// hasOfferedUnknownKey reports whether the sshd of n has decided on an unknown key from the node peer,
// which may be nil. If peer cannot make that test any more, any other node counts. If no node can, the
// offer that n makes to its own sshd counts.
func (v *evidence) hasOfferedUnknownKey(n, peer *state.Node) bool {
	if peer != nil {
		same := test{state.CheckUnknownKey, n.UUID, peer.UUID}
		canProbe := v.isProbeSource(peer) && !v.forbidsReach() && !v.hasStrictPenalties(n) && !v.cutOff[same]
		if canProbe || v.permitsLogin(peer) {
			return v.decided[same]
		}
	}

	if v.offered[n.UUID] {
		return v.decided[test{check: state.CheckUnknownKey, node: n.UUID}]
	}
	return v.hasAskedOwnSSHD(n)
}

func (v *evidence) hasAskedOwnSSHD(n *state.Node) bool {
	return v.decided[test{check: state.CheckOwnSSHD, node: n.UUID}]
}
