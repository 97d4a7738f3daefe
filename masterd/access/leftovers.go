package access

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// checkLeftovers records the processes that are still running on the node from SSH sessions that were
// opened with revoked keys.
func (m *member) checkLeftovers() {
	routine := sync.OnceValue(m.indexRoutineKeys)
	listed := map[remaining.Holder]bool{} // holders for whom an undismissed session has already been recorded
	for _, l := range m.heard.Report.Logins.Leftovers {
		k := m.findSSHKey(l.Key)
		if k == nil {
			continue
		}

		// Skip sessions that may belong to a current candidate: any candidate may have used a shared
		// key, and a routine key renewal revokes nobody's access.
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

		// The administrator may dismiss a session because the key's owner still has other access. Use a
		// separate ID in that situation, so that the session is listed again once the owner loses all
		// access.
		needsOwnCause := !m.dismissed[cause] && m.hasAccess(m.node.UUID, k)
		if needsOwnCause {
			cause = m.identifySession(l.Session + " " + l.Key + " with access")
			remedies = []finding.Remedy{stop.WithCondition("or to end them")}
			if !listed[k.Holder] {
				// Suggest the dismissal only for the first session of each key owner. mergeRemedies
				// keeps the last copy of a repeated remedy, so a repetition would move the dismissal
				// behind other remedies.
				remedies = slices.Insert(remedies, 0, adviseDismissal("if the processes may stay"))
			}
		}

		listed[k.Holder] = listed[k.Holder] || !m.dismissed[cause]
		m.addLeftover(k, l, remaining.LeftRunning, cause, remedies...)
	}
}

// checkUnknownSessions records processes that are left from SSH sessions whose key is unknown. It
// attributes each session to every person whose revoked key sshd may still have accepted when the
// session began.
func (m *member) checkUnknownSessions() {
	for _, l := range m.heard.Report.Logins.Unknown {
		cause := m.identifySession(l.Session)
		for _, k := range m.selectUncertainKeys(m.pending, cause, m.heard.Report.refusedSessions[l.Session]) {
			m.addLeftover(k, l, remaining.Unidentified, cause,
				adviseStop(m.node.Name, l).WithCondition("if you know that no colleague needs the processes"),
				adviseDismissal("or once for all people, if they may stay"))
		}
	}
}

// addLeftover records the processes left from session l as remaining access of the key k. It uses the
// dismissible severity Waiting, because only the administrator can judge whether the processes may keep
// running.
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

// isOfCandidate reports whether the revoked key k belonged to a node that is currently a master
// candidate. Processes that were started with such a key need no warning, because the candidate could
// start them again anyway.
//
// The result is false if the node has been added to the cluster again since it had the key. Adding a
// node again increases its incarnation number. If k has no such number, 1 is assumed.
func (a *assessment) isOfCandidate(k *state.RevokedKey) bool {
	n := a.State.Node(k.Node)
	return n != nil && n.Flags.MasterCandidate && n.Incarnation == max(k.Incarnation, 1)
}

// hasAccess reports whether the owner of the revoked key k still has legitimate access to node. The
// owner is either a node or a person. A node has access if it is currently a master candidate. A person
// has access if the newest map lists the person for node, and that permission has not expired.
func (a *assessment) hasAccess(node cluster.NodeID, k *state.RevokedKey) bool {
	head := a.State.HeadMap()
	if k.Holder.Kind != remaining.Person {
		return slices.ContainsFunc(head.Candidates, func(c candmap.Candidate) bool { return c.UUID == k.Node })
	}
	return slices.ContainsFunc(head.ListPeopleOn(node), func(p candmap.Person) bool {
		return p.Name == k.Holder.Name && a.isUnexpired(p)
	})
}

// isUnexpired reports whether the person p has no --until, or one that has not passed yet.
func (a *assessment) isUnexpired(p candmap.Person) bool {
	return p.Until.IsZero() || a.findLaterTime().Before(p.Until)
}

func describeProcesses(processes []rpc.LeftoverProcess) string {
	var names []string
	for _, p := range processes {
		names = append(names, fmt.Sprintf("%.32s (%d)", p.Name, p.PID))
	}
	return safetext.JoinItems(names, maxNames, ", ")
}
