package verify

import (
	"rolekey/cluster"
	"rolekey/masterd/health"
	"rolekey/masterd/state"
)

// checkGaneti reports problems with the adopted Ganeti cluster, if there is one. It uses the Ganeti
// data in the replicated state, including the stored results of the last check of the machines.
func (c *check) checkGaneti() {
	if c.s.Ganeti == nil {
		return
	}
	c.writeSection("Verifying the cooperation with Ganeti")

	for _, d := range health.CompareGaneti(c.s, c.clock()) {
		if f := c.reportGaneti(d.GanetiFinding); d.Remedies != nil {
			f.setRemedies(RepairNone, d.Remedies...)
		}
	}
	for _, n := range c.s.SortedNodes() {
		if n.Ganeti.Held && n.Ganeti.Role == cluster.GanetiRegular {
			c.reportNotice("sync does not promote node " + string(n.Name) + " until root ends its hold, so it cannot serve as Ganeti's master.")
		}
	}
}

// reportGaneti adds a Ganeti-related finding to the report. Its stored remedy is shown as advice rather
// than as a command to run, because the master did not generate that text itself.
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
