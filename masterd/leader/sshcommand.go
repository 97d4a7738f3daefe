package leader

import (
	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// listNotAsking returns the nodes that have confirmed a map, and whose sshd does not ask noded for
// keys although the cluster wants that.
func listNotAsking(st *state.State, acks map[cluster.NodeID]rpc.MapAck) (nodes []cluster.Name) {
	if !st.Params.SSHSetup || st.Params.SSH().Authorize != cluster.AuthorizeCommand {
		return nil
	}
	for _, n := range st.SortedNodes() {
		if ack, ok := acks[n.UUID]; ok && !ack.SSHCommand && len(ack.Faults) > 0 {
			nodes = append(nodes, n.Name)
		}
	}
	return nodes
}
