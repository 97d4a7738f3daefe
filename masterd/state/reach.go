package state

import (
	"slices"

	"rolekey/candmap"
	"rolekey/cluster"
)

// Reach is the set of nodes that a record concerns. The zero value is all nodes, also future ones.
type Reach struct {
	Scoped bool `json:"scoped,omitempty"`
	// Bits is a bitmap over the NodeTable of the records, without zero bytes at its end.
	Bits candmap.NodeSet `json:"bits,omitempty"`
}

// nowhere is the empty Reach.
var nowhere = Reach{Scoped: true}

// Has reports whether the set contains the node at a place of the table; -1: it has no place.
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

// subtract returns the nodes that o lacks. r must be scoped, unless o is not.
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

// addPlace adds a node to a set that nothing shares yet.
func (r *Reach) addPlace(place int) {
	for len(r.Bits) <= place/8 {
		r.Bits = append(r.Bits, 0)
	}
	r.Bits[place/8] |= 0x80 >> (place % 8)
}

// NodeTable gives nodes their places in the bitmaps of records. It is replaced, never modified.
type NodeTable []cluster.NodeID

// NodePlaces is the index of a NodeTable.
type NodePlaces map[cluster.NodeID]int

// IndexPlaces returns the index of the table.
func (t NodeTable) IndexPlaces() NodePlaces {
	places := make(NodePlaces, len(t))
	for i, id := range t {
		places[id] = i
	}
	return places
}

// Find returns the place of a node, or -1.
func (p NodePlaces) Find(id cluster.NodeID) int {
	if i, ok := p[id]; ok {
		return i
	}
	return -1
}

// makeReach returns the set of those of the nodes that have a place.
func (p NodePlaces) makeReach(nodes []cluster.NodeID) Reach {
	r := nowhere
	for _, id := range nodes {
		if i, ok := p[id]; ok {
			r.addPlace(i)
		}
	}
	return r
}

// addNodes returns a table in which these nodes have a place. They first take the places of
// unused nodes, which no bitmap may contain.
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

// mapReach says where the people of a map log in.
type mapReach map[string]Reach

// readReach returns the nodes of the scoped people. The others are not in the result, and so
// have all nodes.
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

// findPerson returns a map's entry of a person of either kind, or nil.
func findPerson(m *candmap.Map, name string) *candmap.Person {
	if p := m.FindScopedPerson(name); p != nil {
		return &p.Person
	}
	return m.Person(name)
}
