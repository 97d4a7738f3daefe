package access

import (
	"cmp"
	"slices"
	"time"

	"rolekey/internal/clocks"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
)

// member is the assessment of one node of the cluster.
type member struct {
	*assessment
	node      *state.Node
	heard     Node
	cleared   state.Clearance     // what it had completed earlier
	reported  state.Clearance     // the revocations that its report speaks about
	pending   []*state.RevokedKey // those that cleared does not cover
	narrowed  []*limit            // the narrower --from that cleared does not cover
	exposures []exposure
	listed    []exposure                // that any user can cause, and that hold up nothing
	doubts    map[*state.RevokedKey]int // the number of doubtful connections among the exposures
}

// examine finds the ways in which revoked keys may still work on a node.
func (a *assessment) examine(n *state.Node) *member {
	m := a.describeMember(n)
	m.pending = a.listUncovered(n.UUID, m.cleared)
	for _, k := range m.pending {
		if !m.reported.Covers(k) {
			m.checkUnreported(k)
		}
	}
	m.checkLimits()
	if m.heard.Report != nil && len(a.keys)+len(m.narrowed) > 0 {
		m.checkLines()
		m.checkWritten()
		m.checkSharedFiles()
		m.checkConnections()
		m.checkLeftovers()
		m.checkOffers()
		m.checkAccounts()
		m.checkCompleteness()
	}
	return m
}

// describeMember determines which revocations a node is known to have enforced. A node that
// has gone back to an older map has not enforced the later ones, whatever it said before.
func (a *assessment) describeMember(n *state.Node) *member {
	m := &member{assessment: a, node: n, heard: a.Nodes[n.UUID], cleared: a.findStored(n.UUID)}
	if r := m.heard.Report; r != nil && m.isAckValid() {
		m.reported = state.Clearance{Version: r.enforced, Time: r.Time.Add(a.Clocks.Lead)}
		if r.Time.After(a.Now.Add(clocks.MaxAllowance)) { // the master's clock has been set back since
			m.reported.Time = time.Time{}
		}
	}
	if held := m.heard.Ack.Version; !held.IsZero() {
		m.cleared.Version, m.reported.Version = chooseOlder(m.cleared.Version, held), chooseOlder(m.reported.Version, held)
	}
	return m
}

// isAckValid reports whether the last acknowledgement still holds. A node that could not save
// its map and is silent may have restarted with an older one.
func (m *member) isAckValid() bool { return m.heard.Ack.Durable || m.heard.Answers }

// hasEnforced reports whether the node is known to follow the map that revokes a key.
func (m *member) hasEnforced(k *state.RevokedKey) bool {
	acknowledged := m.isAckValid() && !k.Version.Newer(m.heard.Ack.Version) && (m.heard.Enforces || k.Credential == remaining.Certificate)
	return acknowledged || !k.Version.Newer(m.cleared.Version) || !k.Version.Newer(m.reported.Version)
}

// isSettled reports whether checkUnreported has left a key to the node's report.
func (m *member) isSettled(k *state.RevokedKey) bool {
	return m.cleared.Covers(k) || m.reported.Covers(k) || !m.hadKey(m.node.UUID, k) && !slices.Contains(m.cleared.Except, k.Fingerprint)
}

// add leaves out an exposure whose cause is dismissed, so that the node can complete the revocation.
func (m *member) add(f exposure) {
	if m.dismissed[f.cause] {
		return
	}
	f.node, f.name, f.severity = m.node.UUID, m.node.Name, cmp.Or(f.severity, chooseSeverity(m.node))
	m.exposures = append(m.exposures, f)
}

func (m *member) addEntries(out entries) {
	for _, f := range slices.Concat(m.exposures, m.listed) {
		out.add(f)
	}
}

// findSSHKey returns the record of an SSH key that the node must refuse, or nil.
func (m *member) findSSHKey(fingerprint string) *state.RevokedKey {
	if k := m.findKeyOn(m.node.UUID, fingerprint); k != nil && k.Credential == remaining.SSHKey {
		return k
	}
	return nil
}

// addListed lists an exposure that holds up nothing.
func (m *member) addListed(f exposure) {
	f.node, f.name, f.severity = m.node.UUID, m.node.Name, remaining.Listed
	m.listed = append(m.listed, f)
}
