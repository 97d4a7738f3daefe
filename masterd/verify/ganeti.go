package verify

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// maxReportAge is three times the interval at which sync stores a report.
const maxReportAge = 15 * time.Minute

var syncRemedy = runOnNode("", "rolekey ganeti sync").WithCondition("on Ganeti's master")

// checkGaneti reports what the record of Ganeti shows, and what the last report found on the machines.
func (c *check) checkGaneti() {
	if c.s.Ganeti == nil {
		return
	}
	c.writeSection("Verifying the cooperation with Ganeti")
	for _, conflict := range c.s.ListGanetiConflicts() {
		c.reportGaneti(state.GanetiFinding{
			Code: string(wire.GanetiSetupDeficient), Text: conflict.Subject + " does not suit Ganeti: " + conflict.Reason, Remedy: conflict.Remedy,
		})
	}
	for _, n := range c.s.SortedNodes() {
		if f, remedies := compareGanetiRole(c.s, n); remedies != nil {
			c.reportGaneti(f).setRemedies(RepairNone, remedies...)
		} else if n.Ganeti.Held {
			c.reportNotice("sync does not promote node " + string(n.Name) + " until root has, so it cannot serve as Ganeti's master.")
		}
	}
	c.reportStoredFindings()
	c.checkReportAge()
}

// compareGanetiRole returns how a member differs from Ganeti's stored roles. There are no remedies
// if it does not.
func compareGanetiRole(s *state.State, n *state.Node) (f state.GanetiFinding, remedies []finding.Remedy) {
	f = state.GanetiFinding{Code: string(wire.GanetiRoleDiffers), Node: n.Name}
	remedies = []finding.Remedy{syncRemedy}
	remove := runInCluster("rolekey node remove %s", n.Name)
	switch role, isCandidate := n.Ganeti.Role, n.Flags.MasterCandidate; {
	case role == cluster.GanetiRemoved:
		f.Code, f.Text = string(wire.GanetiNodeRemoved), "Ganeti has removed the node, and it is still a member of this cluster"
		remedies = []finding.Remedy{remove.WithCondition(asRootOnMaster)}
	case isCandidate && role != cluster.GanetiCandidate:
		f.Text = "is a master candidate here, but not in Ganeti"
	case role == "":
		f.Warning, f.Text = true, "is a member of this cluster, but no node of Ganeti"
		remedies = []finding.Remedy{
			giveAdvice("if it belongs in Ganeti, add it with Ganeti's /usr/sbin/gnt-node add"),
			remove.WithCondition("if it is not in use"),
		}
	case isCandidate || role == cluster.GanetiRegular:
		return f, nil
	case n.IsHeldFromSync():
		f.Warning, f.Text = true, "is a master candidate in Ganeti, but lost that role here, so it cannot serve as Ganeti's master"
		remedies = append(advisePromotion(n), giveAdvice("demote it with Ganeti's /usr/sbin/gnt-node modify").WithCondition("or"))
	case !s.Params.RAPIMayPromote:
		f.Text, remedies = "is a master candidate in Ganeti, but sync may not promote it (rapi-may-promote=no)", advisePromotion(n)
	default:
		f.Text = "is a master candidate in Ganeti, but not here"
	}
	return f, remedies
}

const asRootOnMaster = "on Rolekey's master, as root"

func advisePromotion(n *state.Node) (steps []finding.Remedy) {
	if !n.Flags.MasterCapable {
		steps = append(steps, runInCluster("rolekey node modify --master-capable=yes %s", n.Name).WithCondition(asRootOnMaster))
	}
	return append(steps, runInCluster("rolekey node modify --master-candidate=yes %s", n.Name).WithCondition(asRootOnMaster))
}

// reportStoredFindings leaves out what the record has shown already. The record also knows which
// members are removed or demoted.
func (c *check) reportStoredFindings() {
	shown := slices.Clone(c.findings)
	for _, f := range c.s.Ganeti.Report.Findings {
		isShown := f.Node != "" && slices.ContainsFunc(shown, func(o *Finding) bool { return o.Code == f.Code && o.Name == string(f.Node) })
		n := c.s.NodeByName(f.Node)
		isGone := f.Code == string(wire.GanetiNodeRemoved) && n == nil
		isDemoted := f.Code == string(wire.GanetiDemotionIgnored) && (n == nil || !n.Flags.MasterCandidate)
		if !isShown && !isGone && !isDemoted {
			c.reportGaneti(f)
		}
	}
}

func (c *check) checkReportAge() {
	f := state.GanetiFinding{
		Code: string(wire.GanetiUnchecked), Text: "there is no report on Ganeti's keys, hooks and certificates",
	}
	if at := c.s.Ganeti.Report.Time; !at.IsZero() {
		if c.clock().Sub(at) <= maxReportAge {
			return
		}
		f.Text = "the last report on Ganeti is of " + at.Format(time.RFC3339) + ", so sync may not be running"
	}
	c.reportGaneti(f).setRemedies(RepairNone, syncRemedy,
		runOnNode("", "systemctl status rolekey-ganeti.timer rolekey-ganeti.service").WithCondition(syncRemedy.Condition))
}

// reportGaneti shows a stored remedy as advice, because the master has not built it.
func (c *check) reportGaneti(f state.GanetiFinding) *Finding {
	severity, kind := "ERROR", "node"
	if f.Warning {
		severity = "WARNING"
	}
	if f.Node == "" {
		kind = "cluster"
	}
	found := c.addFinding(severity, f.Code, kind, string(f.Node), f.Text)
	found.setRemedy(RepairNone, "%s", f.Remedy)
	return found
}

func listGanetiCodes() (codes []string) {
	for _, code := range wire.GanetiCodes {
		codes = append(codes, string(code))
	}
	return codes
}
