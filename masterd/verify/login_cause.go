package verify

import (
	"rolekey/cluster"
	"rolekey/internal/report/fault"
)

// cause records an already reported finding that explains why certain SSH logins fail.
type cause struct {
	to, from cluster.NodeID // target and source of the affected logins; zero matches any node
	obstacle fault.Code
	text     string
}

// recordCause records that the problem in finding f makes SSH logins fail with the fault code o. The
// two node IDs are the target and the source candidate of the affected logins. A zero ID matches any
// node.
func (c *check) recordCause(f *Finding, o fault.Code, to, from cluster.NodeID) {
	c.causes = append(c.causes, cause{to: to, from: from, obstacle: o, text: f.Row.Text})
}

// findCause returns the text of an earlier finding that explains why login l failed, or "" if there is
// no such finding.
func (c *check) findCause(l *login) string {
	for _, why := range c.causes {
		if (why.to.IsZero() || why.to == l.to.UUID) && (why.from.IsZero() || why.from == l.from.UUID) && why.obstacle == l.obstacle {
			return why.text
		}
	}
	return ""
}
