package access

import (
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Questions specifies what the master must request from a node before the node's entries can be taken
// off the list of remaining access.
type Questions struct {
	Report   bool            // request a new access report
	Search   rpc.AccessQuery // the results that the node must not take from its cache for that report
	Lock     bool            // request the generation of the lock on the node's disk
	Keys     bool            // ask whether the node still has its candidate keys
	Services bool            // ask which revocation lists and secrets its services have loaded

	// Fresh is true if the master has no report from the node that covers the newest revocation.
	Fresh bool

	// IsRetry is true if a report is needed only because the last request, or a check in the last
	// report, failed.
	IsRetry bool
}

// HasRevokedSSHKeys reports whether any SSH key is revoked or has been restricted. If the cluster
// manages SSH, a node's revoked certificate implies a revoked SSH key, even if the state has no record
// of that key.
func (in Input) HasRevokedSSHKeys() bool {
	isRevoked := func(k state.RevokedKey) bool {
		impliesSSHKey := k.Credential == remaining.SSHKey || in.State.Params.SSHSetup
		return impliesSSHKey && k.IsRevoked(in.findLaterTime())
	}
	hasPartialLosses := len(in.Revocations.Partial)+len(in.Revocations.Narrowed) > 0
	return hasPartialLosses || slices.ContainsFunc(in.Revocations.Keys, isRevoked)
}

// NeedsReports reports whether the nodes' access reports are needed to compute the list of remaining
// access. That includes a cluster whose revocations have all ended, because a node may report a use late.
func (in Input) NeedsReports() bool {
	return in.HasRevokedSSHKeys() || len(in.Revocations.Ended) > 0 || len(in.indexLostKeys()) > 0
}

// ListQuestions returns what the master must request from each node. It omits nodes that have nothing
// left to confirm.
func ListQuestions(in Input) map[cluster.NodeID]Questions {
	a := newAssessment(in)
	out := map[cluster.NodeID]Questions{}
	if in.NeedsReports() {
		newest := a.roundDownCompletion(state.CompletedRevocations{Version: in.State.Head().Version, Time: in.findLaterTime()})
		for id, n := range in.State.Nodes {
			if q := a.examineNode(n).planReport(newest); q.Report {
				out[id] = q
			}
		}
	}

	for _, d := range in.Revocations.Disks {
		q := out[d.Node]
		q.Keys = !d.Left.IsZero() && !a.isErased(d)
		opensDisk := func(k state.RevokedRecipient) bool { return a.isOpenedBy(d, k) }
		q.Lock = d.Left.IsZero() && slices.ContainsFunc(in.Revocations.Recipients, opensDisk)
		isMemberToAsk := (q.Keys || q.Lock) && in.State.Node(d.Node) != nil
		if isMemberToAsk {
			out[d.Node] = q
		}
	}
	for _, id := range a.listNodesWithPendingServices() {
		q := out[id]
		q.Services = true
		out[id] = q
	}
	return out
}

// planReport determines whether the master needs a new access report from the node, and why. The
// parameter newest must cover all revocations so far. A failed or missing check is normally a
// reason for another request, but not if the node is set offline.
func (m *member) planReport(newest state.CompletedRevocations) (q Questions) {
	r := m.heard.Report
	q.Fresh = r == nil || newest.Version.Newer(m.reported.Version) || newest.Time.After(m.reported.Time)

	mayRetry := !m.node.Flags.Offline
	hasEntry := slices.ContainsFunc(m.accessPaths, func(f accessPath) bool { return mayRetry || !f.isUnanswered })
	q.IsRetry = !q.Fresh && !hasEntry && mayRetry && (m.heard.MissedReport || r.IsIncomplete() || m.missesMachineKeys())
	q.Report = q.Fresh || hasEntry || q.IsRetry

	// A demoted or removed machine may have SSH keys of its own, such as /root/.ssh/id_ed25519. This
	// node searches its accounts for such keys, and caches the result. The node cannot tell by itself
	// when another machine's demotion calls for a new search. So if the node has missed the master's
	// last request for a report, tell it to bypass the cache.
	q.Search.Again = m.heard.MissedReport && len(m.getRootKeySearch().lost) > 0

	// Explicitly request a new test of the keys that sshd accepted earlier. After a restart, a node
	// tests only the most recently revoked keys on its own.
	for _, s := range m.unanswered {
		if s.Reason == remaining.SSHDAccepts {
			q.Search.Keys = append(q.Search.Keys, s.Key)
		}
	}

	// Also request a new test of newly revoked keys. The node may have cached sshd's refusal from an
	// earlier revocation of the same key.
	for _, k := range slices.Backward(m.pending) {
		if k.Credential == remaining.SSHKey && !m.reported.Covers(k) && len(q.Search.Keys) < rpc.MaxAccessQueryKeys {
			q.Search.Keys = append(q.Search.Keys, k.Fingerprint)
		}
	}
	return q
}
