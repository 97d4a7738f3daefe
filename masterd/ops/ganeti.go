package ops

import (
	"slices"
	"strconv"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// describeGanetiChange returns the Info for an operation that changes Rolekey's stored data about the
// Ganeti cluster on the same machines. The operation is forbidden to remote API users. forSync allows
// it for "rolekey ganeti sync".
func describeGanetiChange(id string, forSync bool) Info {
	return Info{
		ID:            id,
		Needs:         Needs{Permission: cluster.PermissionAdmin},
		ForGanetiSync: forSync,
		Forbidden:     forbid("the record of Ganeti is not changed over the remote API", "rolekey ganeti"),
	}
}

// Operations that change the stored data about the adopted Ganeti cluster. If GanetiRolesSet causes a
// node to lose grants, it is followed by a ClusterGrants job.
var (
	GanetiAdopt     = declareCommand(adoptionRecord, describeGanetiChange("GANETI_ADOPT", false))
	GanetiRelease   = declareCommand(adoptionRecord, describeGanetiChange("GANETI_RELEASE", false))
	GanetiRolesSet  = declareCommand(ganetiRolesRecord, describeGanetiChange("GANETI_ROLES_SET", true))
	GanetiReportSet = declareCommand(ganetiReportRecord, describeGanetiChange("GANETI_REPORT_SET", true))
)

// ErrNotForSync is returned when "rolekey ganeti sync" makes a request outside the small set that it
// needs.
var ErrNotForSync = cluster.Errorf(cluster.CodeForbidden,
	"rolekey ganeti sync may only read, promote and demote nodes, "+
		"move the master role, cancel its own jobs, and store roles and reports")

// CheckSyncRequest checks a request from Ganeti sync. It returns ErrNotForSync unless r is a plain
// promotion or demotion.
func (r NodeModifyRequest) CheckSyncRequest() error {
	others := []*bool{r.Drained, r.Offline, r.MasterCapable, r.VMCapable}
	if r.MasterCandidate == nil || r.AutoPromote || r.Force || r.Moves() || slices.ContainsFunc(others, func(f *bool) bool { return f != nil }) {
		return ErrNotForSync
	}
	return nil
}

// checkSyncFailover returns an error if Ganeti sync tries to move the master role to a node that is not
// a master candidate in Ganeti.
func checkSyncFailover(s *state.State, r wire.Failover) error {
	if n := s.Find(r.To); n != nil && n.Ganeti.Role != cluster.GanetiCandidate {
		return cluster.Errorf(cluster.CodeConflict, "node %s is no master candidate in Ganeti, so sync does not make it the master", n.Name).
			WithHint("on Ganeti's master: rolekey ganeti sync")
	}
	return nil
}

// checkSyncCancellation returns an error if Ganeti sync tries to cancel a job that it did not submit.
func checkSyncCancellation(s *state.State, id int64) error {
	if j := s.Jobs[id]; j != nil && j.Actor != state.GanetiSyncActor {
		return ErrNotForSync
	}
	return nil
}

var (
	adoptionRecord = record[state.GanetiChange]{
		kind: state.KindGaneti,
		describe: func(e *audit.Event, c Commit, b state.GanetiChange) {
			e.Target = b.UUID
			if b.UUID == "" && c.Before.Ganeti != nil {
				e.Target = c.Before.Ganeti.UUID
			}
			e.Before, e.After = DiffFields(state.GanetiChange{Mode: c.Before.GanetiMode()}, state.GanetiChange{Mode: c.After.GanetiMode()})
		},
	}

	ganetiRolesRecord = record[state.GanetiRoles]{
		kind: state.KindGanetiRoles,
		describe: func(e *audit.Event, c Commit, b state.GanetiRoles) {
			e.Target = "serial " + strconv.FormatInt(b.Serial, 10)
			if b.Replaces != 0 {
				e.Target += " in place of " + strconv.FormatInt(b.Replaces, 10)
			}
			if b.Older {
				e.Target += " of an older configuration"
			}
			e.Before, e.After = DiffFields(indexGanetiRoles(c.Before), indexGanetiRoles(c.After))
		},
	}

	ganetiReportRecord = record[state.GanetiReportChange]{
		kind: state.KindGanetiReport,
		describe: func(e *audit.Event, _ Commit, b state.GanetiReportChange) {
			e.After = audit.Values{"findings": strconv.Itoa(len(b.Findings))}
		},
	}
)

func indexGanetiRoles(s *state.State) map[cluster.Name]cluster.GanetiRole {
	roles := map[cluster.Name]cluster.GanetiRole{}
	for _, n := range s.Nodes {
		if n.Ganeti.Role != "" {
			roles[n.Name] = n.Ganeti.Role
		}
	}
	return roles
}

// repeatsReport reports whether the Ganeti report b has the same finding codes, nodes and severities as
// the stored report. Repeats are common, since a timer sends a report every few minutes. Texts are not
// compared, because they may contain timestamps.
func repeatsReport(s *state.State, b state.GanetiReportChange) bool {
	return s.Ganeti != nil && !s.Ganeti.Report.Time.IsZero() && slices.EqualFunc(s.Ganeti.Report.Findings, b.Findings, func(x, y state.GanetiFinding) bool {
		return x.Code == y.Code && x.Node == y.Node && x.Warning == y.Warning
	})
}
