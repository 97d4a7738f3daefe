package finding

import (
	"fmt"

	"rolekey/cluster"
)

// Place says where a remedy is carried out.
type Place string

// The places.
const (
	// Cluster is wherever the commands of the cluster work: on the master, or elsewhere with the
	// options that reach it. The command is one call of gnt-cluster, gnt-node or gnt-job.
	Cluster Place = "cluster"
	// Node is a shell of root on the machine that Remedy.Node names.
	Node Place = "node"
	// Workstation is the administrator's own machine, which has their private keys.
	Workstation Place = "workstation"
)

// Remedy is one way to end a finding. It has either a command or advice.
type Remedy struct {
	// Condition says when or why to choose this remedy: "if the machine is gone", "to disable the
	// line", or "then" for the next step of the remedy before it. A command that can do harm has one.
	Condition string `json:"condition,omitempty"`
	Where     Place  `json:"where,omitempty"`
	Node      string `json:"node,omitempty"` // for the place Node; empty: the machine that is checked
	// Command is one line for a shell, without prose. Values in it have passed safetext.QuoteWord.
	Command string `json:"command,omitempty"`
	// Advice says what to do if no command can do it.
	Advice string `json:"advice,omitempty"`
}

// RunInCluster returns a remedy that is a command of the cluster.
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

// DescribeUse says when and where to carry out the remedy. It is empty if there is nothing to say.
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

// DescribePorts names all ports at which other nodes connect to a node, for advice about firewalls.
func DescribePorts(p cluster.Ports) string {
	return fmt.Sprintf("port %d (noded), %d (masterd), %d (gossip, also UDP) and %d (sshd)", p.Noded, p.Masterd, p.Gossip, p.SSH)
}
