package identity

import (
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/atomicfile"
)

// format is the format version of identity.json.
const format = 1

// File is the name of the identity file in the node directory.
const File = "identity.json"

// Identity records which node of which cluster this machine is. A machine without an identity is not in
// a cluster.
type Identity struct {
	Format      int            `json:"format"`
	Cluster     cluster.UUID   `json:"cluster"`
	Node        cluster.NodeID `json:"node"`
	Incarnation uint64         `json:"incarnation"`
	Name        cluster.Name   `json:"name"`
	Addresses   []netip.Addr   `json:"addresses"`
	Ports       cluster.Ports  `json:"ports"`
	Record      cluster.UUID   `json:"record"` // ID of the join token's record; zero if this node created or restored the cluster
}

// Read loads the identity from the node directory dir. It returns nil, nil if there is none.
func Read(dir string) (*Identity, error) {
	var id Identity
	ok, err := atomicfile.ReadFormat(filepath.Join(dir, File), format, &id)
	if err != nil {
		return nil, fmt.Errorf("read identity: %w", err)
	}
	if !ok {
		return nil, nil
	}
	if err := id.check(); err != nil {
		return nil, fmt.Errorf("read identity: %w", err)
	}
	return &id, nil
}

func (id *Identity) check() error {
	switch {
	case id.Format != format:
		return fmt.Errorf("format %d, want %d", id.Format, format)
	case id.Cluster.IsZero() || id.Node.IsZero() || id.Incarnation == 0:
		return errors.New("it names no cluster, node or incarnation")
	case len(id.Addresses) == 0 || !id.Ports.Valid():
		return errors.New("it has no address or no ports")
	}
	_, err := cluster.ParseName(string(id.Name))
	return err
}

// Write saves the identity in dir and syncs it to disk.
func (id *Identity) Write(dir string) error {
	id.Format = format
	return atomicfile.WriteJSON(filepath.Join(dir, File), id)
}

// Entry returns this node's entry in the roster, or nil.
func (id *Identity) Entry(v *candmap.View) *candmap.RosterNode {
	if v.Roster == nil {
		return nil
	}
	return v.Roster.Node(id.Node)
}

// NameIn returns this node's name in the roster, or its last known name if the roster
// does not list it.
func (id *Identity) NameIn(v *candmap.View) cluster.Name {
	if n := id.Entry(v); n != nil {
		return n.Name
	}
	return id.Name
}

// Candidate reports whether the map lists this node as a candidate.
func (id *Identity) Candidate(v *candmap.View) bool {
	return v.Map != nil && v.Map.Candidate(id.Node) != nil
}

// Follow copies this node's name and addresses from the roster, and reports whether they
// changed.
func (id *Identity) Follow(v *candmap.View) (changed bool) {
	n := id.Entry(v)
	if n == nil || (n.Name == id.Name && slices.Equal(n.Addresses, id.Addresses)) {
		return false
	}
	id.Name, id.Addresses = n.Name, n.Addresses
	return true
}
