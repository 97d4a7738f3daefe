package candmap

import (
	"bytes"
	"slices"

	"rolekey/cluster"
)

// ScopedPerson is an administrator who logs in as root to some nodes only.
type ScopedPerson struct {
	Person
	Scope int // index into Map.Scopes
}

// NodeSet is a bitmap over Map.ScopeNodes. The first node is the highest bit of the first byte.
type NodeSet []byte

// Has reports whether the set contains the node with this index in Map.ScopeNodes.
func (s NodeSet) Has(i int) bool { return i >= 0 && i/8 < len(s) && s[i/8]&(0x80>>(i%8)) != 0 }

func compareNodeIDs(a, b cluster.NodeID) int { return bytes.Compare(a[:], b[:]) }

// findScopeNode returns the index of a node in ScopeNodes, or -1.
func (m *Map) findScopeNode(node cluster.NodeID) int {
	if i, ok := slices.BinarySearchFunc(m.ScopeNodes, node, compareNodeIDs); ok {
		return i
	}
	return -1
}

// IsScopeNode reports whether node is, or has been, among the nodes to which a ScopedPerson may log in.
// Such a node cannot be a master candidate.
func (m *Map) IsScopeNode(node cluster.NodeID) bool { return m.findScopeNode(node) >= 0 }

// AddScopedPerson appends p to m.ScopedPeople, with access to the given nodes. Set m.ScopeNodes first,
// because nodes that are not in it are ignored. Add people in the order of their names.
func (m *Map) AddScopedPerson(p Person, nodes []cluster.NodeID) {
	set := make(NodeSet, (len(m.ScopeNodes)+7)/8)
	for _, id := range nodes {
		if i := m.findScopeNode(id); i >= 0 {
			set[i/8] |= 0x80 >> (i % 8)
		}
	}
	scope := slices.IndexFunc(m.Scopes, func(s NodeSet) bool { return bytes.Equal(s, set) })
	if scope < 0 {
		scope = len(m.Scopes)
		m.Scopes = append(m.Scopes, set)
	}
	m.ScopedPeople = append(m.ScopedPeople, ScopedPerson{p, scope})
}

// FindScopedPerson returns the entry of m.ScopedPeople with the given name, or nil if there is none.
func (m *Map) FindScopedPerson(name string) *ScopedPerson {
	i := slices.IndexFunc(m.ScopedPeople, func(p ScopedPerson) bool { return p.Name == name })
	if i < 0 {
		return nil
	}
	return &m.ScopedPeople[i]
}

// ListNodesOf returns the nodes to which p may log in, sorted by UUID. p must be an entry of
// m.ScopedPeople.
func (m *Map) ListNodesOf(p *ScopedPerson) (nodes []cluster.NodeID) {
	for i, id := range m.ScopeNodes {
		if m.Scopes[p.Scope].Has(i) {
			nodes = append(nodes, id)
		}
	}
	return nodes
}

// ListPeopleOn returns the people who may log in to node: all of m.People, followed by the scoped
// people whose scope contains node.
func (m *Map) ListPeopleOn(node cluster.NodeID) []Person {
	list := slices.Clone(m.People)
	i := m.findScopeNode(node)
	for _, p := range m.ScopedPeople {
		if m.Scopes[p.Scope].Has(i) {
			list = append(list, p.Person)
		}
	}
	return list
}

// ListAllPeople returns m.People followed by all of m.ScopedPeople. Use it to find the owner of a key.
// To decide who may log in to a node, use ListPeopleOn instead.
func (m *Map) ListAllPeople() []Person {
	list := slices.Clone(m.People)
	for _, p := range m.ScopedPeople {
		list = append(list, p.Person)
	}
	return list
}

// NeedsFormat4 reports whether the map contains anything that map format 3 cannot express.
func (m *Map) NeedsFormat4() bool {
	hasOptions := func(p Person) bool { return len(p.Options) > 0 }
	return (m.MinRSABits != 0 && m.MinRSABits != cluster.DefaultMinRSABits) || m.SSHReach == cluster.ReachNone ||
		len(m.ScopeNodes)+len(m.Scopes)+len(m.ScopedPeople) > 0 || len(m.People) > MaxPeople || slices.ContainsFunc(m.People, hasOptions)
}

// ChooseFormat selects format 4 if the map's content needs it, and format 3 otherwise, by setting or
// clearing MinRSABits. m must already have one of these formats. The choice must not change, because
// the replicated state derives each map again when it replays its log.
func (m *Map) ChooseFormat() {
	if !m.NeedsFormat4() {
		m.MinRSABits = 0
	} else if m.MinRSABits == 0 {
		m.MinRSABits = cluster.DefaultMinRSABits
	}
}

// validateFormat4 checks the fields that were added in map format 4, and that a map of an older format
// does not use them.
func (m *Map) validateFormat4() error {
	switch {
	case m.MinRSABits == 0 && m.NeedsFormat4():
		return newFormatError("scopes, options of keys, ssh_reach none and more than %d people need format 4", MaxPeople)
	case m.MinRSABits == 0:
		return nil
	case m.FailoverBy == "":
		return newFormatError("min_rsa_bits in a map without failover_by")
	case m.MinRSABits < cluster.LeastRSABits || m.MinRSABits > cluster.MostRSABits:
		return newFormatError("min_rsa_bits of %d, want %d to %d", m.MinRSABits, cluster.LeastRSABits, cluster.MostRSABits)
	}

	if err := m.validateScopeNodes(); err != nil {
		return err
	}
	return m.validateScopes()
}

// validateScopeNodes checks that ScopeNodes is a sorted list of valid, distinct UUIDs within the size
// limit. It also rejects a master candidate in the list, because root access to a candidate gives root
// access to every node.
func (m *Map) validateScopeNodes() error {
	if len(m.ScopeNodes) > MaxScopeNodes {
		return newFormatError("%d scope nodes, the limit is %d", len(m.ScopeNodes), MaxScopeNodes)
	}

	for i, id := range m.ScopeNodes {
		if id.IsZero() || (i > 0 && compareNodeIDs(m.ScopeNodes[i-1], id) >= 0) {
			return newFormatError("scope nodes must be set and sorted, without duplicates")
		}
	}

	for _, c := range m.Candidates {
		if m.IsScopeNode(c.UUID) {
			return newFormatError("candidate %s is a scope node", c.UUID)
		}
	}
	return nil
}

// validateScopes checks that Scopes has the canonical form that AddScopedPerson produces: distinct
// bitmaps of the right length, all in use, and numbered in the order of their first use.
func (m *Map) validateScopes() error {
	used := 0
	for _, p := range m.ScopedPeople {
		if p.Scope < 0 || p.Scope > used {
			return newFormatError("scopes are not numbered in the order of their first use")
		}
		used = max(used, p.Scope+1)
	}
	if used != len(m.Scopes) {
		return newFormatError("%d scopes, but people use %d", len(m.Scopes), used)
	}

	sets := newSeen()
	n := len(m.ScopeNodes)
	for _, s := range m.Scopes {
		if len(s) != (n+7)/8 || (n%8 != 0 && s[n/8]&(0xff>>(n%8)) != 0) {
			return newFormatError("a scope is not a bitmap of %d nodes", n)
		}
		if !sets.add("scope", string(s)) {
			return newFormatError("a scope is listed twice")
		}
	}
	return nil
}
