package access

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// gap identifies a kind of check for remaining access that produced no result. Its value is the text
// that is shown after "not checked". A gap does not create a list entry or change an exit status, but
// it keeps the summary from reporting an unqualified "none".
type gap string

const (
	gapNoSetup      gap = "SSH, which this cluster does not manage"
	gapRecovery     gap = "removals that a restore or recovery may have undone"
	gapCopy         gap = "a copy of a machine"
	gapRemoved      gap = "other ways into a removed machine"
	gapNoReport     gap = "a node without a complete report"
	gapTooOld       gap = "a node of an older release"
	gapOtherSource  gap = "another source of keys"
	gapDirectory    gap = "a directory of accounts"
	gapHome         gap = "the home of an account"
	gapConnection   gap = "a connection to an account"
	gapSSHD         gap = "an sshd"
	gapNotSearched  gap = "an sshd or account that was not searched"
	gapProcesses    gap = "processes that sessions have left"
	gapLogins       gap = "past logins"
	gapUndated      gap = "a login that cannot be dated"
	gapOtherCheck   gap = "a check of a newer release"
	gapSharedKey    gap = "leftovers of the shared key"
	gapUnknownOwner gap = "leftovers of unidentified sessions"
	gapForgottenKey gap = "its last SSH key, of which there is no record"
	gapRootKeys     gap = "root's own SSH keys on that machine"
)

// gapOrder is the order in which gaps appear in the output. It must contain every gap constant, because
// listFindings omits those that are missing here.
var gapOrder = []gap{
	gapNoSetup, gapRecovery, gapCopy, gapRemoved, gapNoReport, gapTooOld, gapOtherSource,
	gapDirectory, gapHome, gapConnection, gapSSHD, gapNotSearched, gapProcesses, gapLogins, gapUndated, gapOtherCheck,
	gapSharedKey, gapUnknownOwner, gapForgottenKey, gapRootKeys,
}

var gapOfCheck = map[fault.UncheckedKind]gap{
	fault.UncheckedDirectory:  gapDirectory,
	fault.UncheckedHome:       gapHome,
	fault.UncheckedConnection: gapConnection,
	fault.UncheckedSSHD:       gapSSHD,
	fault.UncheckedProcesses:  gapProcesses,
	fault.UncheckedLogins:     gapLogins,
}

// gapPlace describes one place that could not be checked for remaining access.
type gapPlace struct {
	node    cluster.Name
	subject string             // the unchecked directory service, account or sshd listener; may be empty
	reason  string             // why the check failed, with the file or setting; usually text from the node
	lasting fault.SiteProperty // set if the only reason is a permanent part of the site's setup, such as LDAP
}

// gaps maps each kind of check that produced no result to the places where that happened. A gap that
// concerns no particular node is present with a nil value.
type gaps map[gap][]gapPlace

func (all gaps) notePlace(g gap, place gapPlace) { all[g] = append(all[g], place) }

func (all gaps) noteNode(m *member, g gap, applies bool) {
	if applies {
		all.notePlace(g, gapPlace{node: m.node.Name})
	}
}

// noteCheck records that node m could not complete the check c.
func (all gaps) noteCheck(m *member, c fault.Unchecked) {
	place := gapPlace{node: m.node.Name, subject: c.Subject, reason: c.Reason}
	if c.IsLasting() {
		place.lasting = c.Lasting
	}
	all.notePlace(cmp.Or(gapOfCheck[c.Kind], gapOtherCheck), place)
}

// noteReport records node m as not checked if its access report r is nil or incomplete.
func (all gaps) noteReport(m *member, r *Report) {
	place := gapPlace{node: m.node.Name}
	switch {
	case m.heard.isTooOld:
		all.notePlace(gapTooOld, gapPlace{node: m.node.Name, reason: tooOldText})
		return
	case r == nil && !m.heard.Answers:
		place.reason = "the node does not answer"
	case r == nil:
		place.reason = cmp.Or(quote(m.heard.ReportError), "its report has not arrived yet")
	case r.hasProblems():
		place.reason = quote(strings.Join(slices.Concat(r.RootKeys.Problems, r.Logins.Problems), "; "))
	default:
		return
	}
	all.notePlace(gapNoReport, place)
}

// noteSearch records which parts of the search for revoked keys produced no result in node m's report
// r. isUnasked is true if r does not show whether sshd accepts one of the relevant keys.
func (all gaps) noteSearch(m *member, r *Report, isUnasked bool) {
	for _, c := range r.listChecks() {
		all.noteCheck(m, c)
		explainsSilence := c.Kind == fault.UncheckedSSHD && (!c.IsLasting() || !r.awaitsAnswer())
		if explainsSilence {
			isUnasked = false
		}
	}

	all.noteNode(m, gapNotSearched, isUnasked || r.Search == nil || r.isSearchCut)
}

// noteAccountSearch records the failed checks in node m's report r that matter for machine keys. A
// machine key is the root account's own SSH key on another machine.
//
// Other failed checks are ignored. Machine keys are never tested against sshd, and matter only in
// accounts that can become root.
func (all gaps) noteAccountSearch(m *member, r *Report) {
	all.noteNode(m, gapNotSearched, r.Search == nil || r.isSearchCut)
	for _, c := range r.listChecks() {
		isUnrelated := c.Kind == fault.UncheckedSSHD || c.Kind == fault.UncheckedProcesses || c.Kind == fault.UncheckedLogins ||
			c.Lasting == fault.SiteCertAuthority
		if !isUnrelated {
			all.noteCheck(m, c)
		}
	}
}

// areLasting reports whether every recorded check failed because of a permanent part of the site's
// setup, such as LDAP accounts. Repeating such checks would not help.
func (all gaps) areLasting() bool {
	for _, places := range all {
		if len(places) == 0 || slices.ContainsFunc(places, func(p gapPlace) bool { return p.lasting == "" }) {
			return false
		}
	}
	return true
}

// noteEntries looks in the list of remaining access for problems that make every revocation uncertain,
// and records them as "not checked". One such problem is a cloned machine. The other is a restore or
// recovery of the cluster, which may have undone revocations.
func (all gaps) noteEntries(list remaining.List) {
	for _, e := range list {
		isAboutRecovery := e.Holder == remaining.Restore || e.Holder == remaining.Recovery
		switch {
		case isAboutRecovery:
			all[gapRecovery] = nil
		case e.Reason == remaining.CopiedMachine:
			all.notePlace(gapCopy, gapPlace{node: e.Node})
		}
	}
}

// lacksAnswer reports whether r contains a test of a key that sshd neither accepted nor refused. It
// considers only the keys for which matters returns true.
func (r *Report) lacksAnswer(matters func(fingerprint string) bool) bool {
	isUnanswered := func(o rpc.KeyOffer) bool { return !o.Refused && o.AcceptedBy == "" && matters(o.Key) }
	return r.Search != nil && slices.ContainsFunc(r.Search.Offers, isUnanswered)
}

// omitsOffer reports whether the node has searched for revoked keys, but has not tested the key k against
// its sshd. A node that joined after the revocation, for example, has no copy of the key to test.
func (r *Report) omitsOffer(k *state.RevokedKey) bool {
	_, isOffered := r.findOffer(k.Fingerprint)
	return r.Search != nil && !isOffered
}

// findGaps returns what could not be checked about the given revoked keys, on all nodes and removed
// machines.
//
// Nodes normally test only the most recently revoked keys against sshd. If needsOffers is true, a key
// that was left out of this test is also reported as not checked.
func (a *assessment) findGaps(keys []*state.RevokedKey, needsOffers bool) gaps {
	all := gaps{}
	for _, n := range a.State.SortedNodes() {
		m := a.describeMember(n)
		if !slices.ContainsFunc(keys, m.mustRefuse) {
			continue
		}
		r := m.heard.Report
		isUnreported := func(k *state.RevokedKey) bool { return !m.reported.Covers(k) && m.mustRefuse(k) }
		isOutdated := !m.heard.Answers || m.heard.MissedReport || slices.ContainsFunc(keys, isUnreported)
		if isOutdated {
			r = nil
		}
		all.noteReport(m, r)
		if r == nil {
			continue
		}
		isSilent := r.lacksAnswer(func(key string) bool { return slices.Contains(keys, m.findSSHKey(key)) })
		isUnasked := isSilent || (needsOffers && slices.ContainsFunc(a.selectKeysOf(n.UUID, keys), r.omitsOffer))
		all.noteSearch(m, r, isUnasked)
		all.noteOmitted(m, r, func() []string { return listSSHFingerprints(keys) })
	}

	a.noteMachineGaps(all, keys)
	a.noteUndecidedOf(all, keys)
	return all
}

// mustRefuse reports whether k is a revoked SSH key that this node must refuse. The node's own key is
// exempt, because whoever has that key is root on the node anyway.
func (m *member) mustRefuse(k *state.RevokedKey) bool {
	isForeignSSHKey := k.Credential == remaining.SSHKey && k.Node != m.node.UUID
	return isForeignSSHKey && (m.hadKey(m.node.UUID, k) || m.byFingerprint[k.Fingerprint] == k)
}

// noteGaps adds the checks that failed or did not run on node m to p.unchecked.
//
// When a node is demoted or removed, all other nodes check whether its SSH keys still work. m is one of
// the nodes that do the checking.
func (p *prover) noteGaps(m *member) {
	note := func(g gap, applies bool) { p.unchecked.noteNode(m, g, applies) }
	if !p.State.Params.SSHSetup {
		return
	}

	r := p.findReport(m)
	p.unchecked.noteReport(m, r)
	if r == nil {
		return
	}

	note(gapOtherSource, r.RootKeys.OtherKeys)
	p.unchecked.noteOmitted(m, r, func() []string {
		return slices.AppendSeq(listSSHFingerprints(p.revoked), maps.Keys(p.RootKeys[p.Loss.Node].Files))
	})
	if len(p.RootKeys[p.Loss.Node].Files) > 0 {
		p.unchecked.noteAccountSearch(m, r)
	}

	if !p.wasCandidate() {
		// The remaining checks concern a candidate's SSH keys, which the node did not have.
		return
	}
	p.unchecked.noteSearch(m, r, r.lacksAnswer(p.hasKey))
	note(gapSharedKey, slices.ContainsFunc(r.Logins.Leftovers, p.mayBeOwnLeftover))
	note(gapUnknownOwner, slices.ContainsFunc(r.Logins.Unknown, func(l rpc.Leftover) bool {
		mayHaveUsed := func(k *state.RevokedKey) bool { return !r.refusedSessions[l.Session].Covers(k) }
		return slices.ContainsFunc(p.revoked, mayHaveUsed) && !p.dismissed[m.identifySession(l.Session)]
	}))
}

// mayBeOwnLeftover examines an SSH session l that has left processes running. It reports whether the
// session may belong to the demoted or removed node (p.Loss).
//
// This matters if all master candidates share one SSH key. Any candidate may have opened a session with
// that key, so the list of remaining access omits the session's processes.
func (p *prover) mayBeOwnLeftover(l rpc.Leftover) bool {
	k := p.byFingerprint[l.Key]
	if k == nil {
		return slices.Contains(p.Proof.keys, l.Key)
	}
	return p.hadSharing && k.Renewed && p.mayBeShared(k)
}

// noteOwnGaps records in p.unchecked what the master does not know about the demoted or removed node
// itself, such as which SSH keys it has.
func (p *prover) noteOwnGaps() {
	if !p.State.Params.SSHSetup {
		p.unchecked[gapNoSetup] = nil
		return
	}
	p.noteUnsearchedMachines(p.unchecked, p.Loss.Name)

	hasNoKnownKey := p.wasCandidate() && len(p.Proof.keys) == 0
	isKeyForgotten := hasNoKnownKey && !p.former.isKnown && len(p.State.Shared) == 0
	if isKeyForgotten {
		p.unchecked[gapForgottenKey] = nil
	}
	if !p.knowsRootKeys(p.Loss.Node) {
		p.unchecked[gapRootKeys] = nil
		if problem := p.RootKeyProblems[p.Loss.Node]; problem != "" {
			// Pass the problem as the subject, not as the reason, because the job prints only the
			// summary, which omits reasons.
			p.unchecked.notePlace(gapRootKeys, gapPlace{node: p.Loss.Name, subject: quote(problem)})
		}
	}
}
