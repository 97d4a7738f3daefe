package leader

import (
	"fmt"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// listNotAsking returns one line for each node that has confirmed a map, and whose sshd does not
// ask noded for keys although the cluster wants that. It also returns the names of these nodes.
func listNotAsking(st *state.State, acks map[cluster.NodeID]rpc.MapAck) (lines []string, nodes []cluster.Name) {
	if !st.Params.SSHSetup || st.Params.SSH().Authorize != cluster.AuthorizeCommand {
		return nil, nil
	}
	for _, n := range st.SortedNodes() {
		if ack, ok := acks[n.UUID]; ok && !ack.SSHCommand && len(ack.Faults) > 0 {
			lines = append(lines, fmt.Sprintf("sshd on %s does not ask noded: %q", n.Name, describeFaults(ack)))
			nodes = append(nodes, n.Name)
		}
	}
	return lines, nodes
}
