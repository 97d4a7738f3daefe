package state

import (
	"net/netip"
	"strconv"
	"strings"
	"time"

	"rolekey/cluster"
)

// Prefixes of node names in the list of sources from which a person may log in. OriginNode is used for
// a member of the cluster, and originGone for a node that has been removed.
const (
	OriginNode = "node:"
	originGone = "removed-node:"
)

// Origins lists where the SSH keys of a person may be used from: networks, addresses and
// nodes.
func (s *State) Origins(a *Admin) []string {
	var out []string
	for _, p := range a.From {
		out = append(out, originText(p))
	}
	for _, id := range a.FromNodes {
		out = append(out, s.describeNodeRef(id))
	}
	return out
}

// describeNodeRef formats the node id as "node:NAME", or as "removed-node:NAME" if it has left the
// cluster. If the name is unknown, the UUID takes its place.
func (s *State) describeNodeRef(id cluster.NodeID) string {
	if n := s.Nodes[id]; n != nil {
		return OriginNode + string(n.Name)
	}
	if t, ok := s.WasRemoved(id); ok {
		return originGone + string(t.Name)
	}
	return originGone + id.String()
}

// originText formats p in CIDR notation, or without the prefix length if p is a single address.
func originText(p netip.Prefix) string {
	if p.IsSingleIP() {
		return strings.TrimSuffix(p.String(), "/"+strconv.Itoa(p.Bits()))
	}
	return p.String()
}

// LogsIn reports whether the person's SSH keys give access to all nodes at the given time.
func (s *State) LogsIn(a *Admin, at time.Time) bool { return !s.isScoped(a) && s.HasLogin(a, at) }
