package state

import (
	"slices"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// nodeGrants is what one node gets.
type nodeGrants struct {
	node    *Node // for which it was derived
	catalog *grants.Catalog
	gets    *grants.Selection
	list    *grants.List
}

// GrantsOf returns what a node gets. The list is empty if it gets nothing.
func (s *State) GrantsOf(id cluster.NodeID) *grants.List {
	if g := s.lists[id]; g != nil {
		return g.list
	}
	return new(grants.List)
}

// rosterGrants returns the digest for the node's entry in the roster.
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

// item returns a grant as nodes receive it.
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

// deriveGrants computes the list of every node whose list may have changed since before,
// which may be nil.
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
			if g := before.lists[id]; g != nil && g.catalog == s.Grants.catalog && g.node.getsAs(n) {
				s.lists[id] = g
				continue
			}
		}
		s.lists[id] = s.Grants.listFor(n, known)
	}
}

// getsAs reports whether nothing differs that decides what a node gets.
func (n *Node) getsAs(o *Node) bool {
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

// ownGrants makes Grants a copy that may be changed.
func (d *draft) ownGrants() {
	if d.ownsGrants {
		return
	}
	g := new(Grants)
	if d.Grants != nil {
		*g = *d.Grants
	}
	g.Authorities, g.Values = slices.Clone(g.Authorities), slices.Clone(g.Values)
	d.Grants = g
	d.ownsGrants = true
}

// Withheld returns the grants that a node does not get until root confirms it, and whether
// root must also confirm its name or addresses.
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
