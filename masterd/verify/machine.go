package verify

import (
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// machineCodes maps the checks of the "noded check" command to verify's error codes. Checks that are
// not listed use wire.CodeNodeFileCheck.
var machineCodes = map[rpc.CheckName]string{rpc.CheckPorts: wire.CodeNodeNet, rpc.CheckSharing: wire.CodeNodeSSH}

// hasFailedWrite reports whether a node's answer a or its facts f suggest that it cannot write a file.
func hasFailedWrite(a rpc.NodeState, f rpc.NodeFacts) bool {
	return len(a.BlockFaults)+len(f.Unsaved) > 0
}

// reportMachine reports the problems that the checks of the "noded check" command found on n.
func (c *check) reportMachine(n *state.Node, a rpc.NodeState, f rpc.NodeFacts) {
	defer c.beginCheck(state.CheckMachine)()

	for _, found := range f.Machine {
		if found.Check == rpc.CheckFiles && hasFailedWrite(a, f) { // the failed write is reported separately, with its cause
			continue
		}

		code, severity := wire.CodeNodeFileCheck, "ERROR"
		if other, ok := machineCodes[found.Check]; ok {
			code = other
		}
		// A port conflict is only a warning: the node answers, so it has the ports that it currently
		// needs.
		if found.Severity == rpc.CheckWarning || found.Check == rpc.CheckPorts {
			severity = "WARNING"
		}

		c.addFinding(severity, code, "node", string(n.Name), found.Text).groupUnder("noded check finds a problem").
			setRemedies(RepairNone, runOnNode(n.Name, "noded check").WithCondition("to see the remedy"))
	}
}
