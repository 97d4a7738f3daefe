package state

import (
	"slices"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// nodeGrants caches the grants that one node receives, with the inputs from which they were computed.
type nodeGrants struct {
	node    *Node // the node as it was when the grants were computed
	catalog *grants.Catalog
	gets    *grants.Selection
	list    *grants.List
}

// GrantsOf returns the grants that the node id receives. If there are none, the list is empty but not
// nil.
func (s *State) GrantsOf(id cluster.NodeID) *grants.List {
	if g := s.lists[id]; g != nil {
		return g.list
	}
	return new(grants.List)
}

// rosterGrants returns the digest of n's grants to publish in the roster. It is zero if the node
// receives no grants. After a recovery, it may instead be a digest that makes the node keep its current
// files.
func (s *State) rosterGrants(n *Node) cluster.Digest {
	if !n.HeldGrants.IsZero() && n.mayKeepFiles() {
		return n.HeldGrants
	}
	if g := s.lists[n.UUID]; g != nil && len(g.list.Items) > 0 {
		return g.list.Digest()
	}
	if s.keepsUnknownFiles(n) {
		return keepFiles
	}
	return cluster.Digest{}
}

// item converts the grant definition c to the form in which nodes receive it.
func (g *Grants) item(c *grants.Grant) *grants.Item {
	item := &grants.Item{Name: c.Name, Group: c.Group, Reload: c.Reload, Certificate: c.Certificate, Secret: c.Secret, File: c.File, Verbatim: c.Verbatim}
	item.Restart = c.Restart
	item.Trust = c.Trust
	item.ShortName = c.ShortName
	item.AlsoTrust, item.Check = c.AlsoTrust, c.Check

	if c.Certificate != nil {
		item.Renewal = g.CountRenewals(c.Name)
		if a := g.Authority(c.Certificate.Authority); a != nil {
			item.Issuer = cluster.DigestOf(a.Roots[0].Cert)
		}
	}

	if v := g.Value(ValueSecret, c.Secret); v != nil {
		item.Value = v.Digest
	}
	if v := g.Value(ValueFile, c.File); v != nil {
		item.Value = v.Digest
	}
	return item.Sealed()
}

// deriveGrants computes the grants that each node receives, and stores them in s.lists. The
// parameter before is the previous state, or nil. If a node's grants cannot have changed, the
// result from the previous state is reused.
func (s *State) deriveGrants(before *State) {
	s.lists = nil
	if s.Grants == nil {
		return
	}

	if s.Grants.catalog == nil {
		s.Grants.catalog = grants.NewCatalog(&s.Grants.Config, s.Grants.item)
	}

	s.lists = make(map[cluster.NodeID]*nodeGrants, len(s.Nodes))
	known := grants.Selections{}
	for id, n := range s.Nodes {
		if before != nil {
			if g := before.lists[id]; g != nil && g.catalog == s.Grants.catalog && g.node.hasSameGrantInputs(n) {
				s.lists[id] = g
				continue
			}
		}
		s.lists[id] = s.Grants.listFor(n, known)
	}
}

// hasSameGrantInputs reports whether n and o agree in all fields that determine which grants a node receives.
func (n *Node) hasSameGrantInputs(o *Node) bool {
	return n == o || (n.Incarnation == o.Incarnation && n.Name == o.Name && n.Flags == o.Flags && n.WasCandidate == o.WasCandidate &&
		n.Ganeti.Role == o.Ganeti.Role && n.Confirmed == o.Confirmed && slices.Equal(n.Addresses, o.Addresses) && slices.Equal(n.Tags, o.Tags))
}

func (g *Grants) listFor(n *Node, known grants.Selections) *nodeGrants {
	now := n.facts()
	sure := now
	if n.Confirmed != nil {
		sure = *n.Confirmed
	}
	gets := g.catalog.For(known, &now, &sure)
	return &nodeGrants{n, g.catalog, gets, gets.List(n.UUID, n.Incarnation, sure.Name, sure.Addresses)}
}

// ownGrants replaces d.Grants with a copy that may be modified, unless it has already done so.
func (d *draft) ownGrants() {
	if d.ownsGrants {
		return
	}
	g := new(Grants)
	if d.Grants != nil {
		*g = *d.Grants
	}
	g.Authorities, g.Values = slices.Clone(g.Authorities), slices.Clone(g.Values)
	g.Dormant = slices.Clone(g.Dormant)
	d.Grants = g
	d.ownsGrants = true
}

// Withheld returns the names of the grants that the given node will receive only after the
// administrator has confirmed the node. The second result is true if the node has grants, and a change
// of its name or addresses awaits confirmation.
func (s *State) Withheld(id cluster.NodeID) (names []string, renamed bool) {
	n := s.Nodes[id]
	if n == nil || n.Confirmed == nil || s.Grants == nil {
		return nil, false
	}
	now := n.facts()
	for _, g := range s.Grants.Config.Grants {
		if now.Selects(g.To) && !n.Confirmed.Selects(g.To) {
			names = append(names, g.Name)
		}
	}
	same := n.Confirmed.Name == now.Name && slices.Equal(n.Confirmed.Addresses, now.Addresses)
	return names, !same && len(s.GrantsOf(id).Items) > 0
}
