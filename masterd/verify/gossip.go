package verify

import (
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// checkGossip warns about nodes that answer the master but cannot reach each other by gossip. A node
// that is cut off from all others is reported once, not once per peer. This is only a warning, because
// the master also sends all updates directly.
func (c *check) checkGossip(found map[cluster.NodeID]rpc.NodeFacts) {
	lost := map[*state.Node][]*state.Node{} // for each node, the peers that it cannot reach
	by := map[*state.Node]int{}             // for each node, how many peers cannot reach it
	var all []*state.Node
	c.forEachAnswer(func(n *state.Node, _ rpc.NodeState) {
		if _, ok := found[n.UUID]; ok && n.Joined {
			all = append(all, n)
		}
	})

	at := make(map[cluster.NodeID]int, len(all))
	for i, n := range all {
		at[n.UUID] = i
	}

	for _, n := range all {
		for _, i := range findUnreached(found[n.UUID], at) {
			lost[n] = append(lost[n], all[i])
			by[all[i]]++
		}
	}

	alone := func(n *state.Node) bool { return len(all) > 2 && (by[n] >= len(all)-1 || len(lost[n]) >= len(all)-1) }
	for i, n := range all {
		var missing []string
		var places []place
		for _, o := range lost[n] {
			said := slices.Contains(all[:i], o) && slices.Contains(lost[o], n)
			if alone(n) || (!alone(o) && !said) {
				missing = append(missing, string(o.Name))
				places = append(places, place{node: n, peer: o})
			}
		}
		if alone(n) && len(missing) == 0 {
			missing = []string{"it from any other node"}
		}

		if len(missing) > 0 {
			f := c.addFinding("WARNING", wire.CodeNodeNet, "node", string(n.Name),
				fmt.Sprintf("gossip does not reach %s: is port %d open between them, tcp and udp?",
					joinNames(missing), n.Ports.Gossip)).
				setCause("gossip does not reach all nodes", "it does not reach "+joinNames(missing)).setCheck(state.CheckGossip)
			f.setRemedy(RepairNone, "open port %d, tcp and udp, between %s and %s", n.Ports.Gossip,
				n.Name, map[bool]string{true: "the others", false: joinNames(missing)}[alone(n)])
			if !alone(n) {
				f.places = places[:min(len(places), maxNamesInLine)]
			}
		}
	}
}

// findUnreached reads from a node's report f which peers the node cannot reach by gossip. The
// parameter at assigns an index to each peer of interest. The result holds the sorted indexes of
// the unreachable peers.
func findUnreached(f rpc.NodeFacts, at map[cluster.NodeID]int) (lost []int) {
	for _, id := range f.Unreached {
		if i, ok := at[id]; ok {
			lost = append(lost, i)
		}
	}
	slices.Sort(lost)
	return slices.Compact(lost)
}
