package verify

import (
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// machineCodes are the codes for the checks of noded check.
var machineCodes = map[rpc.CheckName]string{rpc.CheckPorts: CodeNodeNet, rpc.CheckSharing: CodeNodeSSH}

// reportMachine reports what noded check finds on a node.
func (c *check) reportMachine(n *state.Node, a rpc.NodeState, f rpc.NodeFacts) {
	failedWrite := len(a.BlockProblems)+len(f.Unsaved) > 0
	for _, found := range f.Machine {
		if found.Check == rpc.CheckFiles && failedWrite { // that is reported with its cause
			continue
		}
		code, severity := CodeNodeFileCheck, "ERROR"
		if other, ok := machineCodes[found.Check]; ok {
			code = other
		}
		// A node that answers has the ports that it needs at present.
		if found.Severity == rpc.CheckWarning || found.Check == rpc.CheckPorts {
			severity = "WARNING"
		}
		c.addFinding(severity, code, "node", string(n.Name), found.Text).groupUnder("noded check finds a problem").
			setRemedies(RepairNone, runOnNode(n.Name, "noded check").WithCondition("to see the remedy"))
	}
}
