package verify

import (
	"rolekey/cluster"
	"rolekey/internal/finding/fault"
)

// cause is a finding that explains others.
type cause struct {
	to, from cluster.NodeID // zero: any node
	obstacle fault.Code
	text     string
}

// noteCause records that a finding prevents logins from one candidate to one node. Zero
// stands for all candidates or all nodes.
func (c *check) noteCause(f *Finding, o fault.Code, to, from cluster.NodeID) {
	c.causes = append(c.causes, cause{to: to, from: from, obstacle: o, text: f.Text})
}

// findCause returns the finding that explains a failed login, or "".
func (c *check) findCause(l *login) string {
	for _, why := range c.causes {
		if (why.to.IsZero() || why.to == l.to.UUID) && (why.from.IsZero() || why.from == l.from.UUID) && why.obstacle == l.obstacle {
			return why.text
		}
	}
	return ""
}
