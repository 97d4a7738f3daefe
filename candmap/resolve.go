package candmap

import (
	"net/netip"
	"slices"
	"strings"

	"rolekey/cluster"
)

// This file resolves a node name, address or UUID given by a user to a node of the roster.

// ResolveNode finds a node by its name, the first label of its name, an address, or its UUID.
func ResolveNode(r *Roster, ref string) (*RosterNode, error) {
	if n := r.Find(ref); n != nil {
		return n, nil
	}

	addr, _ := netip.ParseAddr(ref)
	var found []*RosterNode
	nodes := r.Nodes()
	for i := range nodes {
		label, _, _ := strings.Cut(string(nodes[i].Name), ".")
		if label == strings.ToLower(ref) || slices.Contains(nodes[i].Addresses, addr) {
			found = append(found, &nodes[i])
		}
	}

	switch len(found) {
	case 0:
		return nil, cluster.Errorf(cluster.CodeNotFound, "Node '%.64s' not known", ref)
	case 1:
		return found[0], nil
	}
	return nil, cluster.Errorf(cluster.CodeConflict, "'%.64s' is the name of %d nodes: give the full name", ref, len(found))
}
