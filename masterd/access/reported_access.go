package access

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
)

// A node's access report is replaced by the next one, and is lost when the master changes. This file
// extracts from a report the access that was found and must not be forgotten. unanswered.go keeps that
// access on the list of remaining access until a later report has repeated the check.

// Limits on the records of reported access that the state stores. If the record for a key does not fit, a
// later master reports the key as unknown or not checked.
const (
	maxAllReportedAccess     = 8192
	maxCommandReportedAccess = 256 // limit per raft command, to stay well below state.MaxCommand
	maxReportedAccessDetail  = 240 // maximum length of ReportedAccess.Detail in bytes
)

// ReportedAccessFunc returns the access that has been seen on a node so far. The master calls the function
// before replacing the node's report, and keeps the result in [Report.Earlier]. A ReportedAccessFunc is not
// safe for concurrent use.
type ReportedAccessFunc func(*state.Node, Node) []remaining.ReportedAccess

// MakeReportedAccessFunc returns a ReportedAccessFunc that indexes the input once for all nodes.
func MakeReportedAccessFunc(in Input) ReportedAccessFunc {
	assess := sync.OnceValue(func() *assessment {
		in.Nodes = maps.Clone(in.Nodes)
		return newAssessment(in)
	})
	return func(n *state.Node, heard Node) []remaining.ReportedAccess {
		a := assess()
		a.Nodes[n.UUID] = heard
		return a.examineNode(cmp.Or(a.State.Node(n.UUID), n)).listReportedAccess()
	}
}

// listReportedAccess returns the access that the node's last report shows. It adds the access from earlier
// reports that has not been checked again.
//
// The result is cut to remaining.MaxReportedAccess elements. The first to be dropped are the own SSH keys of
// machines that still have their role. Of all keys, those that allow new logins as root are dropped
// last.
func (m *member) listReportedAccess() (list []remaining.ReportedAccess) {
	rank := func(s remaining.ReportedAccess) int {
		switch {
		case s.Key == "":
			return 0
		case s.Reason == remaining.MachineKey && m.getRootKeySearch().lost[s.Key] == nil:
			return 4
		case s.Credential != remaining.SSHKey:
			return 3
		case s.Account != "":
			return 2
		}
		return 1
	}
	all := slices.Concat(m.found, m.unanswered)
	slices.SortStableFunc(all, func(a, b remaining.ReportedAccess) int { return rank(a) - rank(b) })

	for _, s := range all {
		if len(list) < remaining.MaxReportedAccess && !m.dismissed[s.Cause] && !slices.ContainsFunc(list, s.Matches) {
			s.Detail = safetext.Shorten(safetext.Line(s.Detail), maxReportedAccessDetail)
			list = append(list, s)
		}
	}
	return list
}

// noteReportedAccess fills m.found with the access that the checks have found in the node's report and
// that must be kept after this report is replaced.
func (m *member) noteReportedAccess() {
	for _, f := range slices.Concat(m.accessPaths, m.listed) {
		if f.isSighted() {
			m.found = append(m.found, m.describeReportedAccess(f))
		}
	}

	r := m.heard.Report
	if r == nil {
		return
	}

	if r.RootKeys.OtherKeys {
		m.noteSource()
	}
	if r.hasGap(fault.UncheckedConnection, "") {
		m.found = append(m.found, remaining.ReportedAccess{Reason: remaining.Unknown, Credential: remaining.Connection})
	}
}

// noteSource adds a record to m.found if the node has reported that its sshd has an additional source
// of keys, such as an AuthorizedKeysCommand.
func (m *member) noteSource() {
	if cause := m.heard.findSourceID(m.dismissed); cause != "" {
		m.found = append(m.found, remaining.ReportedAccess{Reason: remaining.OtherSource, Credential: remaining.SSHKey, Cause: cause})
	}
}

// isSighted reports whether the access f must be saved, so that it is still known after the node's
// report is replaced. This applies to access that a node has actually observed and that outlasts both a
// new map and the expiry of the map's lease.
func (f accessPath) isSighted() bool {
	switch f.reason {
	case remaining.UnmanagedLine, remaining.SSHDAccepts, remaining.OtherAccount, remaining.MachineKey:
		return true
	}
	return len(f.keys) > 0 && (f.class == remaining.Connection || f.class == remaining.Process)
}

func (m *member) describeReportedAccess(f accessPath) remaining.ReportedAccess {
	s := remaining.ReportedAccess{
		Key:        f.keys[0],
		Reason:     f.reason,
		Credential: f.class,
		Account:    safetext.Shorten(safetext.Line(f.account), maxSubject),
		Detail:     f.detail,
	}

	if !f.hasNodeSeverity {
		s.Severity = f.severity
	}
	if f.reason != remaining.OtherAccount {
		// Store the ID by which this access can be dismissed. For access to a non-root account, the ID
		// depends on the key's revocation, so restoreAccessPaths computes that ID again instead.
		s.Cause = f.cause
	}
	if !f.expiry.IsZero() {
		s.Expires = f.expiry.Unix()
	}
	return s
}

// selectUnstoredReportedAccess determines which records of reported access must be saved in the
// replicated state. It returns the current records of each node or removed machine whose saved records
// are outdated. The result is limited to what fits into one raft command.
//
// The parameter members holds the reported access of the current nodes, and is modified.
func (a *assessment) selectUnstoredReportedAccess(
	members map[cluster.NodeID][]remaining.ReportedAccess,
) map[cluster.NodeID][]remaining.ReportedAccess {
	all := members
	room := maxAllReportedAccess
	for id, stored := range a.Revocations.ReportedAccess {
		room -= len(stored)
		if a.State.Node(id) == nil {
			all[id] = nil
		}
	}
	for i, m := range a.Revocations.Machines {
		if !a.dismissed[remaining.IdentifyMachine(m.Node)] {
			all[m.Node] = a.examineMachine(&a.Revocations.Machines[i]).listReportedAccess()
		}
	}

	changed := map[cluster.NodeID][]remaining.ReportedAccess{}
	size := 0
	for id, list := range all {
		stored := a.Revocations.ReportedAccess[id]
		growth := len(list) - len(stored)
		if size < maxCommandReportedAccess && growth <= room && !slices.EqualFunc(list, stored, remaining.ReportedAccess.Matches) {
			changed[id] = list
			room -= growth
			size += 1 + len(list)
		}
	}
	return changed
}
