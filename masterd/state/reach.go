package state

import (
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
)

// Reach is the set of nodes to which a record, such as a key's revocation, applies. The zero value
// means all nodes, including those that join later.
type Reach struct {
	Scoped bool `json:"scoped,omitempty"`

	// Bits holds the nodes if Scoped is set. Bit i represents node i of the NodeTable that is stored
	// with the records. The bitmap has no trailing zero bytes.
	Bits candmap.NodeSet `json:"bits,omitempty"`
}

// nowhere is the empty Reach.
var nowhere = Reach{Scoped: true}

// Has reports whether the set contains the node with the given index in the NodeTable. Pass -1 for a
// node that is not in the table.
func (r Reach) Has(place int) bool { return !r.Scoped || r.Bits.Has(place) }

func (r Reach) isEmpty() bool { return r.Scoped && len(r.Bits) == 0 }

func (r Reach) unite(o Reach) Reach {
	if !r.Scoped || !o.Scoped {
		return Reach{}
	}
	return combineBits(r, o, func(a, b byte) byte { return a | b })
}

func (r Reach) intersect(o Reach) Reach {
	switch {
	case !r.Scoped:
		return o
	case !o.Scoped:
		return r
	}
	return combineBits(r, o, func(a, b byte) byte { return a & b })
}

// subtract returns the nodes of r that are not in o. If r is the zero Reach, which means all nodes,
// then o must be the zero Reach too.
func (r Reach) subtract(o Reach) Reach {
	if !o.Scoped {
		return nowhere
	}
	return combineBits(r, o, func(a, b byte) byte { return a &^ b })
}

// covers reports whether the set has all nodes of o.
func (r Reach) covers(o Reach) bool { return !r.Scoped || (o.Scoped && o.subtract(r).isEmpty()) }

func combineBits(a, b Reach, combine func(a, b byte) byte) Reach {
	bits := make(candmap.NodeSet, max(len(a.Bits), len(b.Bits)))
	copy(bits, a.Bits)
	for i := range bits {
		var other byte
		if i < len(b.Bits) {
			other = b.Bits[i]
		}
		bits[i] = combine(bits[i], other)
	}

	for len(bits) > 0 && bits[len(bits)-1] == 0 {
		bits = bits[:len(bits)-1]
	}
	return Reach{true, notEmpty(bits)}
}

// addPlace adds the node at index place to the set. It modifies r.Bits in place, so no other value may
// share the bitmap.
func (r *Reach) addPlace(place int) {
	for len(r.Bits) <= place/8 {
		r.Bits = append(r.Bits, 0)
	}
	r.Bits[place/8] |= 0x80 >> (place % 8)
}

// NodeTable assigns nodes to the bits of a Reach: bit i represents the node at index i. A table is
// replaced, never modified.
type NodeTable []cluster.NodeID

// NodePlaces maps each node of a NodeTable to its index in that table.
type NodePlaces map[cluster.NodeID]int

// IndexPlaces returns a map from each node in t to its index.
func (t NodeTable) IndexPlaces() NodePlaces {
	places := make(NodePlaces, len(t))
	for i, id := range t {
		places[id] = i
	}
	return places
}

// Find returns the index of the node id, or -1 if the node is not in the table.
func (p NodePlaces) Find(id cluster.NodeID) int {
	if i, ok := p[id]; ok {
		return i
	}
	return -1
}

// makeReach returns the given nodes as a set. It skips nodes that are not in p.
func (p NodePlaces) makeReach(nodes []cluster.NodeID) Reach {
	r := nowhere
	for _, id := range nodes {
		if i, ok := p[id]; ok {
			r.addPlace(i)
		}
	}
	return r
}

// addNodes returns a table that also contains the given nodes, without modifying t. A new node takes
// the index of an unused node if possible, and is appended otherwise. A node is unused if isUsed
// returns false for it. The caller must ensure that no bitmap contains an unused node.
func (t NodeTable) addNodes(nodes []cluster.NodeID, isUsed func(cluster.NodeID) bool) NodeTable {
	places := t.IndexPlaces()
	missing := selectRecords(nodes, func(id cluster.NodeID) bool { return places.Find(id) < 0 })
	if len(missing) == 0 {
		return t
	}
	next := slices.Clone(t)
	for i, id := range next {
		if len(missing) > 0 && !isUsed(id) {
			next[i], missing = missing[0], missing[1:]
		}
	}
	return append(next, missing...)
}

// mapReach maps the name of each person with a scope to the nodes on which a candidate map lets that
// person log in.
type mapReach map[string]Reach

// readReach returns the nodes on which each scoped person in m can log in. People without a scope are
// not in the result, so looking them up yields the zero Reach, which means all nodes.
func (p NodePlaces) readReach(m *candmap.Map) mapReach {
	byName := mapReach{}
	byScope := map[int]Reach{}
	for i, person := range m.ScopedPeople {
		if _, ok := byScope[person.Scope]; !ok {
			byScope[person.Scope] = p.makeReach(m.ListNodesOf(&m.ScopedPeople[i]))
		}
		byName[person.Name] = byScope[person.Scope]
	}
	return byName
}

// findPerson returns the entry in m for the named person, with or without a scope. It returns nil if m
// does not list the person.
func findPerson(m *candmap.Map, name string) *candmap.Person {
	if p := m.FindScopedPerson(name); p != nil {
		return &p.Person
	}
	return m.Person(name)
}
