package hooks

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Flag formats an optional boolean as Ganeti's hook scripts expect it: "True", "False", or "None" if b
// is nil.
func Flag(b *bool) string {
	switch {
	case b == nil:
		return "None"
	case *b:
		return "True"
	}
	return "False"
}

// All returns the IDs of the cluster's nodes, in the order of s.SortedNodes. Any IDs in the
// parameter but are left out.
func All(s *state.State, but ...cluster.NodeID) []cluster.NodeID {
	var out []cluster.NodeID
	for _, n := range s.SortedNodes() {
		if !slices.Contains(but, n.UUID) {
			out = append(out, n.UUID)
		}
	}
	return out
}

// NodeNow returns the hook variables that describe the current name, flags and addresses of node n.
func NodeNow(n *state.Node) map[string]string {
	f := n.Flags
	vars := map[string]string{
		"NODE_NAME": string(n.Name), "MASTER_CANDIDATE": Flag(&f.MasterCandidate), "OFFLINE": Flag(&f.Offline), "DRAINED": Flag(&f.Drained),
		"MASTER_CAPABLE": Flag(&f.MasterCapable), "VM_CAPABLE": Flag(&f.VMCapable),
	}
	maps.Copy(vars, Place("NODE_", n.Addresses))
	return vars
}

// Place returns the hook variables prefix+"PIP" and prefix+"SIP", which hold a node's primary and
// secondary IP address. They are equal if the node has one address, and empty if no address is known.
func Place(prefix string, addresses []netip.Addr) map[string]string {
	vars := map[string]string{prefix + "PIP": "", prefix + "SIP": ""}
	if len(addresses) > 0 {
		vars[prefix+"PIP"], vars[prefix+"SIP"] = addresses[0].String(), addresses[min(1, len(addresses)-1)].String()
	}
	return vars
}

// Verify returns the Op that runs the hooks of "gnt-cluster verify" on all nodes.
func Verify(s *state.State) Op {
	vars := map[string]string{"OP_TARGET": string(s.Cluster.Name)}
	addTags(s, vars)
	return Op{Hook: rpc.HookClusterVerify, Code: opcode.ClusterVerify, Vars: vars, Nodes: All(s)}
}

// Size limits, in bytes, of the tags that are passed to hook scripts. Linux refuses to start a program
// with an environment variable of 128 KiB or more.
const (
	maxTags    = 64 << 10  // limit for the tags of the cluster or of one node
	maxAllTags = 256 << 10 // limit for all tags together
)

// addTags adds variables with the tags of the cluster and of each node to vars. It drops the tags that
// exceed the size limits.
func addTags(s *state.State, vars map[string]string) {
	room := maxAllTags
	add := func(name string, tags []string) {
		size, fit := 0, 0
		for fit < len(tags) && size+len(tags[fit])+1 <= min(room, maxTags) {
			size += len(tags[fit]) + 1
			fit++
		}

		room -= size
		vars[name] = strings.Join(tags[:fit], " ")
	}

	add(rpc.HookClusterTags, s.Cluster.Tags)
	for _, n := range s.SortedNodes() {
		add(rpc.HookNodeTags+string(n.Name), n.Tags)
	}
}

// Failover returns the Op that runs the master-failover hooks on the new master. old is the name of the
// previous master, and may be empty.
func Failover(s *state.State, old cluster.Name) Op {
	vars := map[string]string{"OP_TARGET": string(s.Cluster.Name)}
	if old != "" {
		vars["OLD_MASTER"] = string(old)
	}
	return Op{Hook: rpc.HookMasterFailover, Code: "OP_CLUSTER_MASTER_FAILOVER", Vars: vars, Nodes: []cluster.NodeID{s.Master}}
}

// OnMaster returns the Op for a cluster-wide operation whose hook scripts run only on the master, such
// as cluster-modify.
func OnMaster(s *state.State, hook string) Op {
	return Op{Hook: hook, Vars: map[string]string{"OP_TARGET": string(s.Cluster.Name)}, Nodes: []cluster.NodeID{s.Master}}
}

// NodeAdd returns the Op for the hooks of adding a node. addresses is empty if the node's addresses are
// not known yet.
func NodeAdd(name cluster.Name, addresses []netip.Addr, f cluster.Flags) Op {
	op := Op{Hook: rpc.HookNodeAdd, Code: opcode.NodeAdd, Vars: map[string]string{
		"OP_TARGET": string(name), "NODE_NAME": string(name),
		"MASTER_CAPABLE": Flag(&f.MasterCapable), "VM_CAPABLE": Flag(&f.VMCapable),
	}}
	maps.Copy(op.Vars, Place("NODE_", addresses))
	return op
}
