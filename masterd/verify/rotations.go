package verify

import (
	"rolekey/candmap/clocks"
	"rolekey/internal/grants"
	"rolekey/internal/report/finding"
	"rolekey/masterd/health"
)

// checkRotations reports unfinished key rotations of the service CAs.
func (c *check) checkRotations() {
	if !c.s.Grants.Held.IsZero() && len(c.s.Grants.Authorities) == 0 {
		c.reportGrants("ERROR", "the cluster was recovered from a state without authorities for services, "+
			"so the nodes keep those that they trust, and get no new certificates").
			setRemedies(RepairNone, runInCluster("gnt-cluster grants apply FILE").WithCondition("describe the grants again"))
	}

	var running []grants.Rotation
	for _, r := range c.ask.Rotations() {
		shared := health.DescribeRotation(r, c.now)
		severity := "ERROR"
		if shared.Severity == finding.Busy {
			shared.Advisory = true
			running = append(running, r)
			c.notices = append(c.notices, shared)
			continue
		}
		if shared.Severity == finding.Warning {
			severity = "WARNING"
		}
		f := c.reportGrants(severity, describeRotation(r))
		f.setRemedy(RepairNone, "%s", r.DescribeRemedy())
		f.adoptFinding(shared)
	}

	c.writeRunningRotations(running)
}

// writeRunningRotations writes a single line about the CA rotations that are proceeding without any
// need for the administrator to act.
func (c *check) writeRunningRotations(running []grants.Rotation) {
	var names []string
	for _, r := range running {
		names = append(names, r.Authority)
	}
	switch {
	case len(running) == 1:
		c.writeRemark(sanitizeText(describeRotation(running[0])) + ". The rotation continues automatically.")
	case len(running) > 1:
		c.writeRemark("the rotations of these authorities continue automatically: " + joinNames(names) + ".")
	}
}

func describeRotation(r grants.Rotation) string {
	text := "since " + clocks.FormatTime(r.Since) + ", "
	if r.Exposed {
		text += "somebody who is no master candidate may know the key of a root, and "
	}
	return text + r.DescribeWait()
}
