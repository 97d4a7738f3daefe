package candmap

import (
	"bytes"
	"net/netip"
	"slices"

	"rolekey/cluster"
)

// newRoster builds a Roster and checks that its nodes do not conflict with each other. nodes must be
// sorted by UUID, and each node must already have been validated.
func newRoster(nodes []RosterNode, ri *RosterIndex, index []byte, docs map[cluster.Digest][]byte, parts map[cluster.Digest][]RosterNode) (*Roster, error) {
	r := &Roster{
		nodes:      nodes,
		index:      index,
		settings:   ri.Settings,
		hash:       cluster.DigestOf(index),
		docs:       docs,
		buckets:    ri.Buckets,
		parts:      parts,
		byName:     make(map[cluster.Name]*RosterNode, len(nodes)),
		byIdentity: make(map[cluster.Digest]*RosterNode, len(nodes)),
		byServer:   make(map[cluster.Digest]*RosterNode, len(nodes)),
	}
	if len(nodes) == 0 {
		return nil, newFormatError("no nodes")
	}

	taken := make(map[netip.Addr]struct{}, len(nodes))
	if s := ri.Settings; s != nil && s.Address != nil {
		taken[s.Address.Address.Addr()] = struct{}{} // reserve the master address, so that no node can have it
	}

	for i := range nodes {
		if i > 0 && nodes[i-1].UUID == nodes[i].UUID {
			return nil, newFormatError("node %s is listed twice", nodes[i].UUID)
		}
		if err := r.add(&nodes[i], taken); err != nil {
			return nil, wrapCode("node "+nodes[i].UUID.String(), err)
		}
	}
	return r, nil
}

// add indexes the node n by name and by its pinned key hashes, and adds n's addresses to the given set.
// It returns an error if the name, a hash or an address is already in use. SSH host keys are not
// checked, because two machines made from one image may share them.
func (r *Roster) add(n *RosterNode, taken map[netip.Addr]struct{}) error {
	if r.byName[n.Name] != nil {
		return newFormatError("name %s is listed twice", n.Name)
	}
	r.byName[n.Name] = n

	for _, a := range n.Addresses {
		if _, twice := taken[a]; twice {
			return newFormatError("address %s is listed twice", a)
		}
		taken[a] = struct{}{}
	}

	for _, d := range n.Server {
		if r.byServer[d] != nil || r.byIdentity[d] != nil {
			return newFormatError("server pin %s is listed twice", d.Short())
		}
		r.byServer[d] = n
	}

	for _, d := range n.Identity {
		if r.byServer[d] != nil || r.byIdentity[d] != nil {
			return newFormatError("identity pin %s is listed twice", d.Short())
		}
		r.byIdentity[d] = n
	}
	return nil
}

// checkNodes validates each node individually. It does not look for conflicts between nodes.
func checkNodes(nodes []RosterNode) error {
	for i := range nodes {
		if err := nodes[i].check(); err != nil {
			return wrapCode("node "+nodes[i].UUID.String(), err)
		}
	}
	return nil
}

func (n *RosterNode) check() error {
	switch {
	case n.UUID.IsZero() || !inRange(n.Incarnation):
		return newFormatError("uuid and incarnation must be set")
	case !n.Ports.Valid():
		return newFormatError("a port is zero or used twice")
	case !n.Flags.Valid():
		return newFormatError("its flags contradict each other")
	case len(n.HostKeys) > MaxHostKeys:
		return newFormatError("%d host keys, the limit is %d", len(n.HostKeys), MaxHostKeys)
	}

	for i, k := range n.HostKeys {
		if err := validSSHKey(k, sshTypes); err != nil {
			return err
		}
		if slices.ContainsFunc(n.HostKeys[:i], func(o cluster.SSHKey) bool { return bytes.Equal(o.Blob, k.Blob) }) {
			return newFormatError("a host key is listed twice")
		}
	}

	seen := newSeen()
	if err := seen.checkMember(n.Name, n.Addresses); err != nil {
		return err
	}
	if err := seen.checkPins("server pin", n.Server); err != nil {
		return err
	}
	return seen.checkPins("identity pin", n.Identity)
}
