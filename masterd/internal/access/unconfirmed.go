package access

import (
	"cmp"
	"slices"
	"time"

	"rolekey/internal/clocks"
	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// checkUnreported judges a revocation about which the node has sent no report.
func (m *member) checkUnreported(k *state.RevokedKey) {
	switch {
	case k.Node == m.node.UUID: // whoever has a node's key is root there
	case !m.hasEnforced(k):
		m.addUnconfirmed(k)
	case !k.Ends.IsZero() && !m.heard.Answers && !m.hasPassedOn(m.node.UUID, k.Ends):
		m.addUnknown(k, "the node does not answer, and its clock may not have reached the person's --until")
	case k.Credential == remaining.SSHKey:
		m.addUnknown(k, "the node refuses the key in Rolekey's lines, but has not reported its other lines and its connections: "+m.explainMissingReport())
	}
}

func (m *member) explainMissingReport() string {
	return cmp.Or(quote(m.heard.ReportError), "it has not answered yet")
}

// addUnconfirmed lists a key that the node may accept by an older map. When the key has expired
// there, the connections that it opened remain.
func (m *member) addUnconfirmed(k *state.RevokedKey) {
	reason, detail, remedies := m.explainUnconfirmed()
	f := describeKey(k, reason, k.Credential)
	f.detail, f.remedies = detail, remedies
	switch expiry, margin := m.findExpiry(k), m.findMargin(k); {
	case !margin.HasPassed(expiry, m.Now):
		f.setEnd(expiry, margin)
	case k.Credential == remaining.Certificate:
		return
	default:
		f.credential, f.detail = remaining.Connection, detail+". The key has expired there, but its connections may be open"
	}
	leftScope := m.findPartialOn(m.node.UUID, k.Fingerprint) != nil
	if leftScope {
		f.detail = "the node has left the person's scope; " + f.detail
	}
	if r := m.heard.Report; r != nil && rpc.IsDenied(r.Denied, k.Fingerprint) {
		f.detail += ". At its last report the node refused the key by noded deny, which root there can undo"
	} else if k.Holder.Kind == remaining.Person && reason != remaining.NotEnforced && (leftScope || m.isRemoved(k.Holder)) {
		deny := finding.RunOnNode(m.node.Name, "noded deny "+finding.QuoteWord(k.Holder.Name))
		f.remedies = append(remedies, deny.WithCondition("if noded runs but cannot reach the master"))
	}
	if reason == remaining.Unreachable && f.detail == detail { // the reason says it all
		f.brief = new("")
	}
	m.add(f)
}

func (m *member) explainUnconfirmed() (reason remaining.Reason, detail string, remedies []finding.Remedy) {
	switch {
	case m.node.Flags.Offline && m.heard.lacksScopes() && m.State.HeadMap().NeedsFormat4():
		return remaining.Offline, "the node is set offline and runs release 0.2.0 or older, which cannot read the map",
			append([]finding.Remedy{m.adviseUpgrade()}, m.adviseContact()...)
	case m.heard.Answers && m.heard.Problem != "":
		return remaining.NotEnforced, "the node answers, but does not enforce the revocation: " + quote(m.heard.Problem), m.adviseCheck("gnt-cluster redist-conf")
	case m.node.Flags.Offline:
		return remaining.Offline, "the node is set offline and has not confirmed the revocation", m.adviseContact()
	}
	return remaining.Unreachable, "the node has not confirmed the revocation", m.adviseContact()
}

// findMargin returns the node's margin for the expiry of a key. The record counts from the date of
// the revocation, but the node from its own clock at its last news.
func (m *member) findMargin(k *state.RevokedKey) clocks.Margin {
	margin, early := m.Clocks.FindMargin(m.node.UUID), m.heard.FreshAt.Sub(k.Time)
	lacksMap := k.Version.Newer(m.heard.Ack.Version) && !k.Time.IsZero()
	if lacksMap && early > m.State.HeadMap().Lease()+margin.Allowance {
		margin.Lag, margin.Doubt = max(margin.Lag, early), cmp.Or(margin.Doubt, "the revocation is dated before the node's last news")
	}
	return margin
}

// findExpiry returns when the node stops accepting a key whose revocation it lacks; zero: never.
func (m *member) findExpiry(k *state.RevokedKey) time.Time {
	ack, held := m.heard.Ack, m.cleared.Version
	if ack.Version.IsZero() || !m.heard.Enforces {
		return m.Revocations.FindExpiry(k, held)
	}
	if k.Credential == remaining.SSHKey && ack.SSHUntil.IsZero() && !ack.SSHCommand {
		return time.Time{} // its sshd knows no expiry
	}
	return m.Revocations.FindExpiry(k, ack.Version)
}

func (m *member) addUnknown(k *state.RevokedKey, detail string) {
	f := describeKey(k, remaining.Unknown, remaining.SSHKey)
	f.detail, f.remedies = detail, m.adviseCheck("gnt-cluster remaining")
	if !m.heard.Answers {
		f.remedies = m.adviseContact()
	}
	m.add(f)
}

// checkCompleteness lists the keys that an incomplete report may have left out. A line can be
// added at any time, so that concerns all people. Connections concern recent revocations only.
func (m *member) checkCompleteness() {
	r := m.heard.Report
	problems, keys := slices.Concat(r.RootKeys.Problems, r.Logins.Problems), m.pending
	if len(problems) == 0 {
		return
	}
	if len(r.RootKeys.Problems) > 0 {
		keys = m.selectKeysOf(m.node.UUID, m.keys)
	}
	if len(r.Logins.Problems) > 0 {
		keys = slices.Concat(keys, m.listNarrowedKeys())
	}
	for _, k := range keys {
		isPerson := k.Holder.Kind == remaining.Person
		if k.Credential == remaining.SSHKey && (isPerson || len(r.RootKeys.Problems) > 0 && !m.cleared.Covers(k)) && m.isSettled(k) {
			m.addUnknown(k, "the node's report is incomplete: "+quote(problems[0]))
		}
	}
}
