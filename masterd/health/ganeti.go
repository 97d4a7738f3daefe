package health

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// maxReportAge is the age at which the stored report on Ganeti is considered stale. It is three times
// the interval at which "rolekey ganeti sync" stores a report.
const maxReportAge = 15 * time.Minute

// asRootOnMaster ends the condition of a command that only root on the master is sure to get accepted.
// Such a remedy is no cluster command, so that it does not get the reader's connection options.
const asRootOnMaster = "on Rolekey's master, as root"

// GanetiDifference describes a mismatch or other problem between Rolekey and the adopted Ganeti
// cluster.
type GanetiDifference struct {
	// GanetiFinding is the finding as "gnt-cluster verify" reports it.
	state.GanetiFinding

	// Level is the severity in the cluster status, which raises no alarm for differences that are
	// intended or resolve by themselves.
	Level finding.Severity

	// Remedies holds the remedies that the master has built. If it is empty, there is only the
	// free-form advice in GanetiFinding.Remedy.
	Remedies []finding.Remedy
}

// AdviseSync returns the command that copies the node roles from Ganeti to Rolekey.
func AdviseSync() finding.Remedy {
	return finding.RunOnNode("", "rolekey ganeti sync").WithCondition("on Ganeti's master")
}

// CompareGaneti returns the differences between this cluster and the adopted Ganeti cluster. It
// combines the differences that are visible in the state with the findings of the last stored report on
// the machines.
func CompareGaneti(s *state.State, now time.Time) (list []GanetiDifference) {
	for _, c := range s.ListGanetiConflicts() {
		f := state.GanetiFinding{Code: string(wire.GanetiSetupDeficient), Text: c.Subject + " does not suit Ganeti: " + c.Reason, Remedy: c.Remedy}
		list = append(list, GanetiDifference{GanetiFinding: f, Level: finding.Error})
	}
	if s.Ganeti.Older {
		list = append(list, describeOlderConfiguration())
	}
	for _, n := range s.SortedNodes() {
		if d, differs := compareGanetiRole(s, n); differs {
			list = append(list, d)
		}
	}

	report := s.Ganeti.Report
	recorded := len(list)
	if now.Sub(report.Time).Abs() > maxReportAge {
		return append(list, describeStaleReport(report.Time))
	}

	for _, f := range report.Findings {
		d := GanetiDifference{GanetiFinding: f, Level: finding.Error}
		if f.Warning || f.Code == string(wire.GanetiUnchecked) {
			d.Level = finding.Warning
		}

		i := slices.IndexFunc(list[:recorded], func(o GanetiDifference) bool { return f.Node != "" && o.Node == f.Node && o.Code == f.Code })
		switch {
		case isOutdated(s, f):
		case i < 0:
			list = append(list, d)
		case !f.Warning && list[i].Level != finding.Error:
			// Only the stored report shows an error, so prefer the report's finding. This happens if a
			// promotion has failed, or if Ganeti's master was demoted only in Rolekey.
			list[i] = d
		case d.Level.Rank() > list[i].Level.Rank():
			// Use the report's higher severity. This happens if one of Ganeti's candidates is set
			// offline only in Rolekey.
			list[i].Level = d.Level
		}
	}
	return list
}

// compareGanetiRole compares the role of n in this cluster with its recorded role in Ganeti. differs is
// false if they match.
func compareGanetiRole(s *state.State, n *state.Node) (d GanetiDifference, differs bool) {
	d = GanetiDifference{
		GanetiFinding: state.GanetiFinding{Code: string(wire.GanetiRoleDiffers), Node: n.Name},
		Level:         finding.Error,
		Remedies:      []finding.Remedy{AdviseSync()},
	}
	remove := finding.RunInCluster("rolekey node remove " + string(n.Name))

	switch role, isCandidate := n.Ganeti.Role, n.Flags.MasterCandidate; {
	case role == cluster.GanetiRemoved:
		d.Code = string(wire.GanetiNodeRemoved)
		d.Text = "Ganeti has removed the node, and it is still a member of this cluster"
		d.Remedies = []finding.Remedy{finding.RunOnNode("", remove.Command).WithCondition("if it is not in use, " + asRootOnMaster)}
	case isCandidate && role != cluster.GanetiCandidate:
		d.Text = "is a master candidate here, but not in Ganeti"
	case role == "":
		d.Warning, d.Level = true, finding.OK
		d.Text = "is a member of this cluster, but no node of Ganeti"
		d.Remedies = []finding.Remedy{
			finding.GiveAdvice("if it belongs in Ganeti, add it with Ganeti's /usr/sbin/gnt-node add"),
			remove.WithCondition("if it is not in use"),
		}
	case isCandidate || role == cluster.GanetiRegular:
		return d, false
	case n.AwaitsPromotion():
		return d, false // the node has the condition FormerCandidate
	case n.IsHeldFromSync():
		d.Warning, d.Level = true, finding.OK
		d.Text = "is a master candidate in Ganeti, but lost that role here, so it cannot serve as Ganeti's master"
		d.Remedies = []finding.Remedy{advisePromotion(n), finding.GiveAdvice("demote it with Ganeti's /usr/sbin/gnt-node modify").WithCondition("or")}
	case !s.Params.RAPIMayPromote:
		d.Text = "is a master candidate in Ganeti, but sync may not promote it (rapi-may-promote=no)"
		d.Remedies = []finding.Remedy{advisePromotion(n)}
	default:
		d.Level, d.Text = finding.Busy, "is a master candidate in Ganeti, but not here until the next sync"
	}
	return d, true
}

// advisePromotion returns the next command needed to make n, a master candidate in Ganeti, a candidate in
// Rolekey as well.
func advisePromotion(n *state.Node) finding.Remedy {
	option := "--master-candidate=yes"
	switch {
	case n.Flags.Offline:
		option = "--offline=no"
	case n.Flags.Drained:
		option = "--drained=no"
	case !n.Flags.MasterCapable:
		option = "--master-capable=yes"
	}
	return finding.RunOnNode("", "rolekey node modify "+option+" "+string(n.Name)).WithCondition("if you trust it, " + asRootOnMaster)
}

// isOutdated reports whether f, a finding from the stored report on Ganeti, is superseded by the
// current state.
func isOutdated(s *state.State, f state.GanetiFinding) bool {
	switch n, code := s.NodeByName(f.Node), wire.GanetiCode(f.Code); {
	case code == wire.GanetiNodeRemoved:
		return n == nil
	case code == wire.GanetiOlder: // the state shows whether that is still so
		return true
	case code == wire.GanetiDemotionIgnored:
		return n == nil || !n.Flags.MasterCandidate
	case code != wire.GanetiRoleDiffers:
		return false
	case f.Node == "": // f is the warning that the cluster has only one voter
		return len(s.Voters()) > 1
	case f.Warning:
		// The state already shows differences in roles. The stored warning is useful only for an
		// offline node, because the state does not show whether that node is offline in Ganeti too.
		return n == nil || !n.Flags.Offline || n.Ganeti.Role == ""
	default:
		return n != nil && n.Joined && n.MTime.After(s.Ganeti.Report.Time)
	}
}

func describeOlderConfiguration() GanetiDifference {
	const text = "Ganeti's configuration went back to an older version, so Rolekey copies only its demotions"
	accept := finding.RunOnNode("", "rolekey ganeti sync --accept-older").WithCondition("to accept it, on a master candidate of Rolekey")
	return GanetiDifference{
		GanetiFinding: state.GanetiFinding{Code: string(wire.GanetiOlder), Warning: true, Text: text},
		Level:         finding.Warning,
		Remedies:      []finding.Remedy{accept},
	}
}

func describeStaleReport(at time.Time) GanetiDifference {
	text := "there is no report on Ganeti's keys, hooks and certificates, so they are not checked"
	if !at.IsZero() {
		text = "the last report on Ganeti is of " + at.Format(time.RFC3339) + ", so Ganeti is not checked, and sync may not be running"
	}

	showTimer := finding.RunOnNode("", "systemctl status rolekey-ganeti.timer rolekey-ganeti.service")
	return GanetiDifference{
		GanetiFinding: state.GanetiFinding{Code: string(wire.GanetiUnchecked), Text: text},
		Level:         finding.Unknown,
		Remedies:      []finding.Remedy{AdviseSync(), showTimer.WithCondition(AdviseSync().Condition)},
	}
}
