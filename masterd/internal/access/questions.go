package access

import (
	"slices"

	"rolekey/cluster"
	"rolekey/internal/accessquery"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
)

// Questions are what the master must ask a node before it can close the node's entries.
type Questions struct {
	Report   bool              // its access report
	Search   accessquery.Query // what that report must not take from a cache
	Lock     bool              // the generation of its lock
	Keys     bool              // whether it still has keys of a candidate
	Services bool              // which revocation lists and secrets its services have loaded
	// Fresh says that the node has not been asked about the newest revocation.
	Fresh bool
	// IsRetry says that the report is wanted only because a check gave no answer.
	IsRetry bool
}

// HasRevokedSSHKeys reports whether any SSH key is revoked or narrowed. A node that has
// lost its certificate has lost an SSH key, too, even if the state has no record of that.
func (in Input) HasRevokedSSHKeys() bool {
	isRevoked := func(k state.RevokedKey) bool {
		impliesSSHKey := k.Credential == remaining.SSHKey || in.State.Params.SSHSetup
		return impliesSSHKey && k.IsRevoked(in.findLaterTime())
	}
	hasPartialLosses := len(in.Revocations.Partial)+len(in.Revocations.Narrowed) > 0
	return hasPartialLosses || slices.ContainsFunc(in.Revocations.Keys, isRevoked)
}

// NeedsReports reports whether the list depends on the nodes' reports.
func (in Input) NeedsReports() bool { return in.HasRevokedSSHKeys() || len(in.indexLostKeys()) > 0 }

// ListQuestions returns the questions for the nodes that have something left to confirm.
func ListQuestions(in Input) map[cluster.NodeID]Questions {
	a := newAssessment(in)
	out := map[cluster.NodeID]Questions{}
	if in.NeedsReports() {
		newest := a.roundDownClearance(state.Clearance{Version: in.State.Head().Version, Time: in.findLaterTime()})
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
	for _, id := range a.listUnsettledServices() {
		q := out[id]
		q.Services = true
		out[id] = q
	}
	return out
}

// planReport says whether the master needs a new report from the node, and why. newest covers all
// revocations. An offline node is not asked again for what it has left unanswered.
func (m *member) planReport(newest state.Clearance) (q Questions) {
	r := m.heard.Report
	q.Fresh = r == nil || newest.Version.Newer(m.reported.Version) || newest.Time.After(m.reported.Time)

	mayRetry := !m.node.Flags.Offline
	hasEntry := slices.ContainsFunc(m.exposures, func(f exposure) bool { return mayRetry || !f.isUnanswered })
	q.IsRetry = !q.Fresh && !hasEntry && mayRetry && (m.heard.MissedReport || r.IsIncomplete())
	q.Report = q.Fresh || hasEntry || q.IsRetry

	// The node does not know which machines have lost their role, so it would answer from its cache.
	q.Search.Again = m.heard.MissedReport && len(m.getRootKeySearch().lost) > 0

	// A node that has restarted offers only the latest keys by itself.
	for _, s := range m.unanswered {
		if s.Reason == remaining.SSHDAccepts {
			q.Search.Keys = append(q.Search.Keys, s.Key)
		}
	}
	// It may also have a refusal from an earlier revocation of the same key.
	for _, k := range slices.Backward(m.pending) {
		if k.Credential == remaining.SSHKey && !m.reported.Covers(k) && len(q.Search.Keys) < accessquery.MaxKeys {
			q.Search.Keys = append(q.Search.Keys, k.Fingerprint)
		}
	}
	return q
}
