package access

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"rolekey/candmap"
	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// checkLeftovers lists the processes that the sessions of revoked keys have left running.
func (m *member) checkLeftovers() {
	routine := sync.OnceValue(m.indexRoutineKeys)
	listed := map[remaining.Holder]bool{} // the holders that have an exposure already
	for _, l := range m.heard.Report.Logins.Leftovers {
		k := m.findSSHKey(l.Key)
		if k == nil {
			continue
		}

		// Any candidate may have used a shared key, and a routine renewal takes no access away.
		mayBelongToCandidate := k.Renewed && (m.mayBeShared(k) || routine()[k])
		if mayBelongToCandidate || m.isOfCandidate(k) {
			continue
		}

		cause := m.identifySession(l.Session + " " + l.Key)
		stop := adviseStop(m.node.Name, l)
		if !l.Unscoped {
			stop = cmp.Or(m.adviseOption(k, "--kill-processes"), stop)
		}
		remedies := []finding.Remedy{
			stop.WithCondition("if nobody needs the processes"),
			adviseDismissal("or if they may stay"),
		}

		// While the holder has other access, the session is a separate cause. So a dismissal at that
		// time does not hide the session after the holder's removal.
		needsOwnCause := !m.dismissed[cause] && m.hasAccess(k)
		if needsOwnCause {
			cause = m.identifySession(l.Session + " " + l.Key + " with access")
			remedies = []finding.Remedy{stop.WithCondition("or to end them")}
			if !listed[k.Holder] { // only once, because mergeRemedies would move a repeated remedy back
				remedies = slices.Insert(remedies, 0, adviseDismissal("if the processes may stay"))
			}
		}

		listed[k.Holder] = listed[k.Holder] || !m.dismissed[cause]
		m.addLeftover(k, l, remaining.LeftRunning, cause, remedies...)
	}
}

// checkUnknownSessions lists the processes of a session without a known key, for each person whose
// key sshd may have accepted when it began.
func (m *member) checkUnknownSessions() {
	for _, l := range m.heard.Report.Logins.Unknown {
		cause := m.identifySession(l.Session)
		for _, k := range m.selectDoubtfulKeys(m.pending, cause, m.heard.Report.refusedSessions[l.Session]) {
			m.addLeftover(k, l, remaining.Unidentified, cause,
				adviseStop(m.node.Name, l).WithCondition("if you know that no colleague needs the processes"),
				adviseDismissal("or once for all people, if they may stay"))
		}
	}
}

// addLeftover lists the processes of a session. Only root can judge whether they may stay.
func (m *member) addLeftover(
	k *state.RevokedKey, l rpc.Leftover, reason remaining.Reason, cause string, remedies ...finding.Remedy,
) {
	f := describeKey(k, reason, remaining.Process)
	session := quote(l.Session)
	if reason == remaining.Unidentified {
		session += ", whose key is not known,"
	}
	f.severity = remaining.Waiting
	f.cause = cause
	f.remedies = remedies
	f.detail = fmt.Sprintf("session %s has left processes running: %s", session, describeProcesses(l.Processes))
	if l.MayHavePanes() {
		f.detail += "; panes of its tmux may be a colleague's"
	}
	isKnownOnlyByEnvironment := l.Unscoped && reason == remaining.LeftRunning
	if isKnownOnlyByEnvironment {
		f.detail += "; only their environment names the session, so Rolekey does not end them"
	}
	m.add(f)
}

// isOfCandidate reports whether the installation that had a revoked key is a candidate at present, and
// so could start the same processes again. A record without an incarnation counts as one of the first.
func (a *assessment) isOfCandidate(k *state.RevokedKey) bool {
	n := a.State.Node(k.Node)
	return n != nil && n.Flags.MasterCandidate && n.Incarnation == max(k.Incarnation, 1)
}

// hasAccess reports whether the holder of a revoked key is a candidate, or a person who may log in to
// the node with another key.
func (m *member) hasAccess(k *state.RevokedKey) bool {
	head := m.State.HeadMap()
	if k.Holder.Kind != remaining.Person {
		return slices.ContainsFunc(head.Candidates, func(c candmap.Candidate) bool { return c.UUID == k.Node })
	}
	return slices.ContainsFunc(head.ListPeopleOn(m.node.UUID), func(p candmap.Person) bool {
		return p.Name == k.Holder.Name && (p.Until.IsZero() || m.findLaterTime().Before(p.Until))
	})
}

func describeProcesses(processes []rpc.LeftoverProcess) string {
	var names []string
	for _, p := range processes {
		names = append(names, fmt.Sprintf("%.32s (%d)", p.Name, p.PID))
	}
	return safetext.JoinItems(names, maxNames, ", ")
}
