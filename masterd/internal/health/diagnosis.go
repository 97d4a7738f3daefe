package health

import (
	"fmt"

	"rolekey/internal/finding"
	"rolekey/masterd/state"
)

// Silence says how a call to a noded has failed.
type Silence int

// The kinds of silence.
const (
	Unexplained Silence = iota
	NothingListens
	PacketsLost // a firewall drops them, or no machine has the address
	OtherMachine
)

// ListRemedies returns those for a machine that still exists. Status, verify and the list of remaining
// access give the same.
func (s Silence) ListRemedies(n *state.Node) []finding.Remedy {
	restart := finding.RunOnNode(n.Name, "systemctl restart rolekey-noded").WithCondition("if the machine runs")
	moved := finding.RunOnNode(n.Name, "noded status").WithCondition("if its address has changed, to get the command that sets the new one")
	readd := finding.RunInCluster("gnt-node add --readd " + string(n.Name)).WithCondition("if it was installed again or restored")
	switch s {
	case NothingListens:
		return []finding.Remedy{restart, readd}
	case PacketsLost:
		reconnect := fmt.Sprintf("start or reconnect the machine; it then catches up automatically. If it is running, let the other nodes "+
			"reach %s through firewalls and NAT; a node that the candidates can never reach is not supported", finding.DescribePorts(n.Ports))
		return []finding.Remedy{finding.GiveAdvice(reconnect), moved, restart.WithCondition("if noded hangs")}
	case OtherMachine:
		return []finding.Remedy{readd, moved, finding.GiveAdvice("find out which machine answers at its address").WithCondition("if neither")}
	}
	return []finding.Remedy{restart}
}

// AdviseMasterdPort returns the remedy for a candidate whose noded answers, and whose masterd does not.
func AdviseMasterdPort(n *state.Node) finding.Remedy {
	return finding.GiveAdvice(fmt.Sprintf("open TCP port %d in its firewall for the other nodes", n.Ports.Masterd)).WithCondition("if masterd is running")
}
