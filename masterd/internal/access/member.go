package access

import (
	"cmp"
	"slices"
	"time"

	"rolekey/internal/clocks"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
)

// member is the assessment of one node of the cluster. describeMember sets the fields up to
// reported, and examineNode sets the others.
type member struct {
	*assessment
	node  *state.Node
	heard Node

	// cleared covers the revocations that the node has completed, according to the state. reported
	// covers those that it enforced when it made its last report: only for these does it mean
	// anything that the report lacks a key. Neither is newer than the map in heard.Ack, if there is one.
	cleared  state.Clearance
	reported state.Clearance

	pending  []*state.RevokedKey // the node's revocations that cleared does not cover
	narrowed []*narrowedKey      // likewise, its keys with a narrower --from

	// exposures keep their keys out of the node's next clearance, and make the master ask again.
	// listed do neither: they are about unprivileged accounts, routinely renewed keys and machine keys.
	exposures []exposure
	listed    []exposure

	doubts map[*state.RevokedKey]int // unidentified connections and sessions, up to maxDoubts

	sighted    []remaining.Sighting // in the last report
	unanswered []remaining.Sighting // in earlier ones, and not checked since

	assumedRevoked []string // fingerprints of keys that count although they are valid; see examineMachine
}

// examineNode finds the ways in which revoked keys may still work on a node. The order of the checks
// matters: checkNarrowedKeys sets narrowed, checkConnections creates doubts, and checkOffers leaves out
// what an earlier check has explained.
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
	m.noteSightings()
	m.checkUnanswered()
	return m
}

// describeMember determines which revocations a node is known to have enforced. A node that
// has gone back to an older map has not enforced the later ones, whatever it said before.
func (a *assessment) describeMember(n *state.Node) *member {
	m := &member{assessment: a, node: n, heard: a.Nodes[n.UUID], cleared: a.findStoredClearance(n.UUID)}
	r := m.heard.Report
	hasValidReport := r != nil && m.isAckValid()
	if hasValidReport {
		m.reported = state.Clearance{Version: r.enforced, Time: r.Time.Add(a.Clocks.Lead)}
		if r.Time.After(a.Now.Add(clocks.MaxAllowance)) { // the master's clock has been set back since
			m.reported.Time = time.Time{}
		}
	}
	if held := m.heard.Ack.Version; !held.IsZero() {
		m.cleared.Version = chooseOlder(m.cleared.Version, held)
		m.reported.Version = chooseOlder(m.reported.Version, held)
	}
	return m
}

// isAckValid reports whether the last acknowledgement still holds. A node that could not save
// its map and is silent may have restarted with an older one.
func (m *member) isAckValid() bool { return m.heard.Ack.Durable || m.heard.Answers }

// hasEnforced reports whether the node is known to follow the map that revokes a key.
func (m *member) hasEnforced(k *state.RevokedKey) bool {
	holdsMap := m.isAckValid() && !k.Version.Newer(m.heard.Ack.Version)
	// The map alone revokes a certificate. An SSH key must also have left the key files.
	acknowledged := holdsMap && (m.heard.Enforces || k.Credential == remaining.Certificate)
	return acknowledged || !k.Version.Newer(m.cleared.Version) || !k.Version.Newer(m.reported.Version)
}

// isJudgedByReport reports whether the node's report decides about a key. Otherwise the report may be
// older than the revocation, and checkUnreported or checkNarrowedKeys has judged the key.
func (m *member) isJudgedByReport(k *state.RevokedKey) bool {
	return m.cleared.Covers(k) || m.reported.Covers(k) || m.hasNothingToConfirm(k)
}

// hasNothingToConfirm reports whether no map gave the node a key, and its clearance has no exception for it.
func (m *member) hasNothingToConfirm(k *state.RevokedKey) bool {
	return !m.hadKey(m.node.UUID, k) && !slices.Contains(m.cleared.Except, k.Fingerprint)
}

// add records an exposure on the node. It leaves out one whose cause is dismissed, so that the node
// can complete the revocation.
func (m *member) add(f exposure) {
	if m.dismissed[f.cause] {
		return
	}
	f.node = m.node.UUID
	f.name = m.node.Name
	f.hasNodeSeverity = f.severity == ""
	f.severity = cmp.Or(f.severity, chooseSeverity(m.node))
	m.exposures = append(m.exposures, f)
}

func (m *member) addEntries(out entries) {
	for _, f := range slices.Concat(m.exposures, m.listed) {
		out.add(f)
	}
}

// findSSHKey returns the record of an SSH key that the node must refuse, or nil.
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

// addListed records an exposure that does not keep the node from completing the revocation.
func (m *member) addListed(f exposure) {
	f.node = m.node.UUID
	f.name = m.node.Name
	f.severity = remaining.Listed
	m.listed = append(m.listed, f)
}
