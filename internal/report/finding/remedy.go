package finding

import (
	"fmt"
	"strings"

	"rolekey/cluster"
)

// Place says where a remedy is carried out.
type Place string

// The places where a remedy can be carried out.
const (
	// Cluster means anywhere that cluster commands work: on the master, or on another machine with the
	// options needed to reach the master. The command is one call of gnt-cluster, gnt-node or gnt-job.
	Cluster Place = "cluster"
	// Node means a root shell on the machine given by Remedy.Node.
	Node Place = "node"
	// Workstation is the administrator's own machine, which has their private keys.
	Workstation Place = "workstation"
)

// Remedy is one way to resolve a finding. It has either a command or advice.
type Remedy struct {
	// Condition says when or why to choose this remedy, such as "if the machine is gone" or "to disable
	// the line". A condition that begins with the word "then" marks a step that continues the previous
	// remedy; see IsContinuation. A command that can do harm must have a condition.
	Condition string `json:"condition,omitempty"`
	Where     Place  `json:"where,omitempty"`
	Node      string `json:"node,omitempty"` // the machine to use if Where is Node; empty means the machine being checked
	// Command is a single shell command line, without prose. Values in it are quoted with
	// safetext.QuoteWord.
	Command string `json:"command,omitempty"`
	// Advice describes in words what to do, for a remedy that has no command.
	Advice string `json:"advice,omitempty"`
}

// RunInCluster returns a remedy that runs a gnt-cluster, gnt-node or gnt-job command.
func RunInCluster(command string) Remedy { return Remedy{Where: Cluster, Command: command} }

// RunOnNode returns a remedy that root runs on a node.
func RunOnNode[T ~string](node T, command string) Remedy {
	return Remedy{Where: Node, Node: string(node), Command: command}
}

// RunOnWorkstation returns a remedy that an administrator runs on their own machine.
func RunOnWorkstation(command string) Remedy { return Remedy{Where: Workstation, Command: command} }

// GiveAdvice returns a remedy for which there is no command.
func GiveAdvice(advice string) Remedy { return Remedy{Advice: advice} }

// WithCondition returns the remedy with a condition.
func (r Remedy) WithCondition(condition string) Remedy {
	r.Condition = condition
	return r
}

// IsContinuation reports whether r is a further step of the remedy before it, rather than an alternative
// to that remedy. The mark of such a step is a Condition that begins with the word "then", as in "then"
// or "then, with the join token". Code that moves or drops remedies must keep the two together.
func (r Remedy) IsContinuation() bool {
	rest, found := strings.CutPrefix(r.Condition, "then")
	return found && (rest == "" || rest[0] == ',' || rest[0] == ' ')
}

// DescribeUse returns a phrase that says when and where to carry out the remedy, such as "to see why,
// on node1". It returns "" if the remedy has no condition and needs no particular machine.
func (r Remedy) DescribeUse() string {
	where := ""
	switch {
	case r.Where == Node && r.Node != "":
		where = "on " + r.Node
	case r.Where == Workstation:
		where = "on your workstation"
	}
	if r.Condition != "" && where != "" {
		return r.Condition + ", " + where
	}
	return r.Condition + where
}

// DescribePorts lists all ports on which a node accepts connections from other nodes, for use in advice
// about firewalls.
func DescribePorts(p cluster.Ports) string {
	return fmt.Sprintf("port %d (noded), %d (masterd), %d (gossip, also UDP) and %d (sshd)", p.Noded, p.Masterd, p.Gossip, p.SSH)
}
