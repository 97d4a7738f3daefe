package access

import (
	"fmt"
	"slices"
	"time"

	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// checkConnections lists the connections that have, or may have, a revoked key.
func (m *member) checkConnections() {
	r := m.heard.Report
	m.doubts = map[*state.RevokedKey]int{}
	for _, c := range r.Logins.Connections {
		excluded := m.listExcludedKeys(c)
		switch {
		case c.Key != "":
			k := m.findSSHKey(c.Key)
			if i := slices.IndexFunc(excluded, func(k *state.RevokedKey) bool { return k.Fingerprint == c.Key }); k == nil && i >= 0 {
				k = excluded[i]
			}
			m.addConnection(k, c, remaining.NotEnforced, "has the key, and the node has not ended it")
		case isUnidentified(c):
			m.addDoubtful(m.pending, c, "began while the key was accepted, and sshd does not report its key")
			m.addDoubtful(excluded, c, "began before --from excluded that place, and sshd does not report its key")
		case c.Method == "":
			m.addDoubtful(m.listPossibleKeys(c), c, "may have the key, and the node has not ended it")
		}
	}
	for _, c := range r.Logins.Unfinished {
		m.addDoubtful(m.listPossibleKeys(c), c, "may have passed with the key, and sshd waits for a further method")
	}
	if r.Partial {
		m.addUnlisted(r.RootKeys.Sessions)
	}
}

// listPossibleKeys returns the revoked keys among those that a connection may have.
func (m *member) listPossibleKeys(c rpc.SSHConnection) []*state.RevokedKey {
	return slices.DeleteFunc(slices.Concat(m.pending, m.listExcludedKeys(c)), func(k *state.RevokedKey) bool { return !slices.Contains(c.Possible, k.Fingerprint) })
}

// maxDoubts limits the doubtful connections that are counted for one key on one node. Each
// connection concerns all keys, so a long report would otherwise keep the master busy.
const maxDoubts = 50

// addDoubtful lists a connection for each person whose key sshd accepted when it began. Nodes'
// keys are left out: they work only from the node's addresses, by which noded ends connections.
func (m *member) addDoubtful(keys []*state.RevokedKey, c rpc.SSHConnection, text string) {
	for _, k := range m.selectDoubtful(keys, m.identifyConnection(c), m.heard.Report.refused[connection{c.PID, c.From}]) {
		m.addConnection(k, c, remaining.Unidentified, text)
	}
}

// selectDoubtful returns those of the keys for which a connection or session is listed, and counts it.
func (m *member) selectDoubtful(keys []*state.RevokedKey, cause string, refused state.Clearance) (list []*state.RevokedKey) {
	for _, k := range keys {
		if k.Holder.Kind == remaining.Person && m.doubts[k] < maxDoubts && m.isSettled(k) && !refused.Covers(k) && !m.dismissed[cause] {
			m.doubts[k]++
			list = append(list, k)
		}
	}
	return list
}

// addConnection lists a connection, unless k is nil or the report is older than the revocation.
func (m *member) addConnection(k *state.RevokedKey, c rpc.SSHConnection, reason remaining.Reason, text string) {
	if k == nil || !m.isSettled(k) || m.outlivesRenewal(k, c) {
		return
	}
	f := describeKey(k, reason, remaining.Connection)
	f.detail = fmt.Sprintf("the connection from %s since %s %s", quote(c.DescribeOrigin()), c.Since.UTC().Format(time.RFC3339), text)
	if f.remedies = m.adviseInquiry(); reason != remaining.Unidentified && !k.Renewed {
		f.remedies = []finding.Remedy{m.adviseKill(c)}
	} else if reason == remaining.Unidentified {
		f.cause = m.identifyConnection(c)
		f.remedies = append(f.remedies, adviseDismissalOf(f.cause, fmt.Sprintf("if the one of process %d may stay", c.PID)))
	}
	m.add(f)
}

// addUnlisted lists the people whose connections a node of an earlier release does not report.
// silence says why its sshd reports no keys. Without that, the node has ended all connections but
// idle shared ones, and the entry waits for its upgrade without making verify fail.
func (m *member) addUnlisted(silence string) {
	for _, k := range slices.Concat(m.pending, m.listNarrowedKeys()) {
		if k.Holder.Kind != remaining.Person || k.Credential != remaining.SSHKey || !m.reported.Covers(k) {
			continue
		}
		f := describeKey(k, remaining.Unidentified, remaining.Connection)
		f.detail = "the node's release can miss an idle shared connection, and does not list connections"
		f.remedies = []finding.Remedy{m.adviseUpgrade(), finding.RunInCluster("gnt-cluster remaining").WithCondition("then")}
		if f.severity = remaining.Waiting; silence != "" {
			f.severity, f.detail = "", "sshd does not report the keys of connections, and the node's release does not list them: "+quote(silence)
		}
		m.add(f)
	}
}

// isUnidentified reports whether sshd says nothing about a connection.
func isUnidentified(c rpc.SSHConnection) bool {
	return c.Key == "" && c.Method == "" && len(c.Possible) == 0
}
