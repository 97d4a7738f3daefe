package access

import "rolekey/cluster"

// RootKeys are the default keys of root that a machine has proved to have.
type RootKeys struct {
	Complete bool // the machine has reported all of them
}

// knowsRootKeys reports whether the master has a report of the default keys of a present or removed node.
func (in Input) knowsRootKeys(node cluster.NodeID) bool { return in.RootKeys[node].Complete }
