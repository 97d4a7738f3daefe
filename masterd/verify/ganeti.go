package verify

import (
	"rolekey/cluster"
	"rolekey/masterd/internal/health"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// checkGaneti reports what the record of Ganeti shows, and what the last report found on the machines.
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
