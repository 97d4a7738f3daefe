package verify

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// maxReportAge is three times the interval at which sync stores a report.
const maxReportAge = 15 * time.Minute

const syncRemedy = "on Ganeti's master: rolekey ganeti sync"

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
		if f, ok := compareGanetiRole(c.s, n); ok {
			c.reportGaneti(f)
		} else if n.Ganeti.Held {
			c.writeLine("  - NOTICE: sync does not promote node " + string(n.Name) + " until root has, so it cannot serve as Ganeti's master.")
		}
	}
	c.reportStoredFindings()
	c.checkReportAge()
}

// compareGanetiRole returns how a member differs from Ganeti's stored roles.
func compareGanetiRole(s *state.State, n *state.Node) (f state.GanetiFinding, differs bool) {
	f = state.GanetiFinding{Code: string(wire.GanetiRoleDiffers), Node: n.Name, Remedy: syncRemedy}
	switch role, isCandidate := n.Ganeti.Role, n.Flags.MasterCandidate; {
	case role == cluster.GanetiRemoved:
		f.Code, f.Text = string(wire.GanetiNodeRemoved), "Ganeti has removed the node, and it is still a member of this cluster"
		f.Remedy = "on Rolekey's master, as root: rolekey node remove " + string(n.Name)
	case isCandidate && role != cluster.GanetiCandidate:
		f.Text = "is a master candidate here, but not in Ganeti"
	case role == "":
		f.Warning, f.Text = true, "is a member of this cluster, but no node of Ganeti"
		f.Remedy = "if it belongs in Ganeti, add it with Ganeti's /usr/sbin/gnt-node add; if it is not in use: rolekey node remove " + string(n.Name)
	case isCandidate || role == cluster.GanetiRegular:
		return f, false
	case n.IsHeldFromSync():
		f.Warning, f.Text = true, "is a master candidate in Ganeti, but lost that role here, so it cannot serve as Ganeti's master"
		f.Remedy = "demote it with Ganeti's /usr/sbin/gnt-node modify; or " + state.FormatHeldRemedy(n)
	case !s.Params.RAPIMayPromote:
		f.Text, f.Remedy = "is a master candidate in Ganeti, but sync may not promote it (rapi-may-promote=no)", state.FormatHeldRemedy(n)
	default:
		f.Text = "is a master candidate in Ganeti, but not here"
	}
	return f, true
}

// reportStoredFindings leaves out what the record has shown already. The record also knows which
// members are removed.
func (c *check) reportStoredFindings() {
	shown := slices.Clone(c.findings)
	for _, f := range c.s.Ganeti.Report.Findings {
		isShown := f.Node != "" && slices.ContainsFunc(shown, func(o *Finding) bool { return o.Code == f.Code && o.Name == string(f.Node) })
		isGone := f.Code == string(wire.GanetiNodeRemoved) && c.s.NodeByName(f.Node) == nil
		if !isShown && !isGone {
			c.reportGaneti(f)
		}
	}
}

func (c *check) checkReportAge() {
	f := state.GanetiFinding{
		Code: string(wire.GanetiUnchecked), Text: "there is no report on Ganeti's keys, hooks and certificates",
		Remedy: syncRemedy + "; systemctl status rolekey-ganeti.timer rolekey-ganeti.service",
	}
	if at := c.s.Ganeti.Report.Time; !at.IsZero() {
		if c.clock().Sub(at) <= maxReportAge {
			return
		}
		f.Text = "the last report on Ganeti is of " + at.Format(time.RFC3339) + ", so sync may not be running"
	}
	c.reportGaneti(f)
}

func (c *check) reportGaneti(f state.GanetiFinding) {
	severity, kind := "ERROR", "node"
	if f.Warning || slices.Contains(c.opts.IgnoreErrors, f.Code) {
		severity = "WARNING"
	}
	if f.Node == "" {
		kind = "cluster"
	}
	c.addFinding(severity, f.Code, kind, string(f.Node), f.Text).setRemedy(RepairNone, "%s", f.Remedy)
}

func listGanetiCodes() (codes []string) {
	for _, code := range wire.GanetiCodes {
		codes = append(codes, string(code))
	}
	return codes
}
