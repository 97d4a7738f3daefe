package verify

import (
	"strings"

	"rolekey/cluster"
)

// obstacle is a reason why a candidate cannot use SSH with a node.
type obstacle int

const (
	unreachable    obstacle = iota // no sshd answers, for example because of a firewall
	unknownHostKey                 // its host key is not in the roster
	refused                        // it accepts none of the keys
	noCommand                      // root can log in, but commands do not run
	tooSlow                        // sshd answers, but the login does not end in time
	blocked                        // sshd closes connections from this client for a while
)

// classifyProblem determines the obstacle from a node's error text.
func classifyProblem(problem string) obstacle {
	for text, o := range map[string]obstacle{
		"host key": unknownHostKey, "unable to authenticate": refused, "handshake failed: EOF": refused, "no command runs": noCommand,
		"sshd answers too slowly": tooSlow, "sshd blocks this client": blocked,
	} {
		if strings.Contains(problem, text) {
			return o
		}
	}
	return unreachable
}

// classifySetting returns the obstacle that a setting of sshd causes.
func classifySetting(setting string) obstacle {
	if strings.Contains(setting, "MaxSessions") {
		return noCommand
	}
	return refused
}

// cause is a finding that explains others.
type cause struct {
	to, from cluster.NodeID // zero: any node
	obstacle obstacle
	text     string
}

// noteCause records that a finding prevents logins from one candidate to one node. Zero
// stands for all candidates or all nodes.
func (c *check) noteCause(f *Finding, o obstacle, to, from cluster.NodeID) {
	c.causes = append(c.causes, cause{to: to, from: from, obstacle: o, text: f.Text})
}

// findCause returns the finding that explains a failed login, or "".
func (c *check) findCause(l *login) string {
	for _, why := range c.causes {
		if (why.to.IsZero() || why.to == l.to.UUID) && (why.from.IsZero() || why.from == l.from.UUID) && why.obstacle == classifyProblem(l.problem) {
			return why.text
		}
	}
	return ""
}
