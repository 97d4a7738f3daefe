package access

import (
	"cmp"
	"slices"
	"time"

	"rolekey/candmap/clocks"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
)

// member holds the results of examining one node of the cluster for remaining access. describeMember
// sets the fields from the top down to member.reported, and examineNode sets the rest.
type member struct {
	*assessment
	node  *state.Node
	heard Node

	// The field "cleared" covers the revocations that are complete on the node, according to the
	// replicated state.
	//
	// The field "reported" covers the revocations that the node was enforcing at the time of its last
	// access report. A key's absence from that report is evidence only if this field covers the key.
	//
	// If the node has acknowledged a map, both fields are capped at that map's version.
	cleared  state.CompletedRevocations
	reported state.CompletedRevocations

	pending  []*state.RevokedKey // revocations that are not yet recorded as complete on the node
	narrowed []*narrowedKey      // restrictions of a key's source addresses (--from) that are still pending on the node

	// The next two fields hold the ways in which revoked keys may still work on the node. Access in the
	// first field keeps the revocation from being recorded as complete, and makes the master query the
	// node again. Access in the second field is only shown to the user. Such access concerns an
	// unprivileged account, a routinely renewed key, another machine's own SSH key, or a dismissed
	// cause, which only a summary mentions.
	accessPaths []accessPath
	listed      []accessPath

	uncertainties map[*state.RevokedKey]int // number of unidentified logins attributed to each key, up to maxUnidentified

	found      []remaining.ReportedAccess // access that the last report shows
	unanswered []remaining.ReportedAccess // access that earlier reports showed and that was not checked again

	assumedRevoked []string // fingerprints of keys to treat as revoked even if valid; see examineMachine
}

// examineNode finds the ways in which revoked keys may still work on node n. The order of the checks
// matters: checkNarrowedKeys sets m.narrowed and checkConnections creates m.uncertainties for later checks,
// and checkOffers skips the keys that an earlier check has already found.
func (a *assessment) examineNode(n *state.Node) *member {
	m := a.describeMember(n)
	m.pending = a.listUncovered(n.UUID, m.cleared)
	for _, k := range m.pending {
		if !m.reported.Covers(k) {
			m.checkUnreported(k)
		}
	}
	m.checkNarrowedKeys()

	if len(a.keys) > 0 {
		m.checkUnmanagedLines()
		m.checkAcknowledgedLines()
	}

	hasReportToCheck := m.heard.Report != nil && len(a.keys)+len(m.narrowed) > 0
	if hasReportToCheck {
		m.checkManagedLines()
		m.checkSharedFiles()
		m.checkConnections()
		m.checkLeftovers()
		m.checkUnknownSessions()
		m.checkOffers()
		m.checkAccounts()
		m.checkCompleteness()
	}

	m.checkRootKeys(a.getRootKeySearch())
	m.noteReportedAccess()
	m.checkUnanswered()
	return m
}

// describeMember determines which revocations node n is known to have enforced. If the node has gone
// back to an older map, the revocations after that map are treated as not enforced, even if the node
// had confirmed them.
func (a *assessment) describeMember(n *state.Node) *member {
	m := &member{assessment: a, node: n, heard: a.Nodes[n.UUID], cleared: a.findStoredCompletion(n.UUID)}

	r := m.heard.Report
	hasValidReport := r != nil && m.isAckValid()
	if hasValidReport {
		m.reported = state.CompletedRevocations{Version: r.enforced, Time: r.Time.Add(a.Clocks.Lead)}
		if r.Time.After(a.Now.Add(clocks.MaxAllowance)) {
			// The report is dated in the future, so the master's clock has been set back since. Do not
			// trust the report's time.
			m.reported.Time = time.Time{}
		}
	}

	if held := m.heard.Ack.Version; !held.IsZero() {
		m.cleared.Version = chooseOlder(m.cleared.Version, held)
		m.reported.Version = chooseOlder(m.reported.Version, held)
	}
	return m
}

// isAckValid reports whether the node's last map acknowledgement can still be trusted. It cannot if the
// node failed to save the map and has stopped responding, because the node may have restarted with an
// older map. Nor can it if the node's release is too old.
func (m *member) isAckValid() bool {
	return !m.heard.isTooOld && (m.heard.Ack.Durable || m.heard.Answers)
}

// hasEnforced reports whether the node is known to enforce the map that revokes k.
func (m *member) hasEnforced(k *state.RevokedKey) bool {
	holdsMap := m.isAckValid() && !k.Version.Newer(m.heard.Ack.Version)
	// For a certificate, it is enough that the node has the map. An SSH key must also have been removed
	// from the node's key files.
	acknowledged := holdsMap && (m.heard.Enforces || k.Credential == remaining.Certificate)
	return acknowledged || !k.Version.Newer(m.cleared.Version) || !k.Version.Newer(m.reported.Version)
}

// isJudgedByReport reports whether the node's last access report may be used as evidence about the
// revoked key k. That is so in three cases:
//
//   - The node was already enforcing the revocation when the report was requested.
//   - The replicated state records the revocation as complete on the node.
//   - The node does not have to confirm the revocation; see hasNothingToConfirm.
//
// Otherwise the report may predate the revocation, and checkUnreported or checkNarrowedKeys handles the
// key.
func (m *member) isJudgedByReport(k *state.RevokedKey) bool {
	return m.cleared.Covers(k) || m.reported.Covers(k) || m.hasNothingToConfirm(k)
}

// hasNothingToConfirm reports whether the node is exempt from confirming the revocation of key k. The
// node is exempt if Rolekey never authorized the key there. However, a key that was found to work there
// anyway (see m.cleared.Except) always needs a confirmation.
func (m *member) hasNothingToConfirm(k *state.RevokedKey) bool {
	return !m.hadKey(m.node.UUID, k) && !slices.Contains(m.cleared.Except, k.Fingerprint)
}

// add records f as remaining access on the node, filling in the node and the default severity. Such
// access keeps the key's revocation from being recorded as complete.
//
// If the administrator has dismissed the cause of f, such as the session concerned, f goes into
// m.listed instead. The revocation can then complete.
func (m *member) add(f accessPath) {
	f.node = m.node.UUID
	f.name = m.node.Name
	f.hasNodeSeverity = f.severity == ""
	f.severity = cmp.Or(f.severity, chooseSeverity(m.node))
	if m.dismissed[f.cause] {
		m.listed = append(m.listed, f)
	} else {
		m.accessPaths = append(m.accessPaths, f)
	}
}

func (m *member) addEntries(out entries) {
	for _, f := range slices.Concat(m.accessPaths, m.listed) {
		out.add(f)
	}
}

// findSSHKey returns the revocation record of the SSH key with this fingerprint if the node must refuse
// that key, and nil otherwise.
func (m *member) findSSHKey(fingerprint string) *state.RevokedKey {
	k := m.findKeyOn(m.node.UUID, fingerprint)
	isSSHKey := k != nil && k.Credential == remaining.SSHKey
	if isSSHKey {
		return k
	}
	if slices.Contains(m.assumedRevoked, fingerprint) {
		return &state.RevokedKey{Credential: remaining.SSHKey, Fingerprint: fingerprint}
	}
	return nil
}

// addListed records f with the lowest severity, Listed. Unlike with add, f does not keep the revocation
// from being completed on the node.
func (m *member) addListed(f accessPath) {
	f.node = m.node.UUID
	f.name = m.node.Name
	f.severity = remaining.Listed
	m.listed = append(m.listed, f)
}
