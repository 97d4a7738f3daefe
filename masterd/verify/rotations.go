package verify

import (
	"rolekey/internal/grants"
	"rolekey/masterd/internal/health"
)

// checkRotations reports the rotations that are not finished.
func (c *check) checkRotations() {
	if !c.s.Grants.Held.IsZero() && len(c.s.Grants.Authorities) == 0 {
		c.reportGrants("ERROR", "the cluster was recovered from a state without authorities for services, so the nodes keep those that they trust, and get no new certificates").
			setRemedy(RepairNone, "describe the grants again: gnt-cluster grants apply FILE")
	}
	for _, r := range c.ask.Rotations() {
		switch health.RateRotation(r, c.now) {
		case health.Error:
			c.reportGrants("ERROR", describeRotation(r)).setRemedy(RepairNone, "%s", r.DescribeRemedy())
		case health.Warning:
			c.reportGrants("WARNING", describeRotation(r)).setRemedy(RepairNone, "%s", r.DescribeRemedy())
		default:
			c.writeLine("  - NOTICE: " + sanitizeText(describeRotation(r)) + ". The rotation continues by itself.")
		}
	}
}

func describeRotation(r grants.Rotation) string {
	text := "since " + formatTime(r.Since) + ", "
	if r.Exposed {
		text += "somebody who is no master candidate may know the key of a root, and "
	}
	return text + r.DescribeWait()
}
