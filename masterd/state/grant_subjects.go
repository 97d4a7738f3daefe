package state

import (
	"reflect"

	"rolekey/internal/grants"
)

// A node's name can make the subject of a certificate too long, or equal to another node's subject. A
// change of the grants file that causes this is refused. A change of a node is not refused, because it
// may be a revocation. The node then gets no certificate for the affected grant, and its other grants
// are unaffected.

// Unissuable describes a certificate that a grant gives to a node, but that cannot be issued.
type Unissuable struct {
	Node   *Node
	Item   *grants.Item
	Reason error
}

// CheckIssuable checks that a node can get a certificate for grant i. The parameter list is the
// node's list of grants. The check fails if the certificate's subject would be too long, or if a
// name in the certificate would collide with another node's.
func (s *State) CheckIssuable(list *grants.List, i *grants.Item) error {
	var others []*Node
	if i.HasShortIdentity() {
		others = s.groupByShortName()[grants.ShortenName(string(list.Name))]
	}
	return s.checkIssuableAmong(others, list, i)
}

func (s *State) checkIssuableAmong(namesakes []*Node, list *grants.List, i *grants.Item) error {
	for _, n := range namesakes {
		if n.UUID == list.Node {
			continue
		}
		if err := i.CheckDistinct(list, s.GrantsOf(n.UUID)); err != nil {
			return err
		}
	}
	return i.CheckFit(list)
}

// groupByShortName groups the nodes by the short name that their certificates have.
func (s *State) groupByShortName() map[string][]*Node {
	groups := map[string][]*Node{}
	for _, n := range s.SortedNodes() {
		short := grants.ShortenName(string(s.GrantsOf(n.UUID).Name))
		groups[short] = append(groups[short], n)
	}
	return groups
}

// ListUnissuable returns the certificates that grants give to nodes but that cannot be issued, ordered
// by node and grant.
func (s *State) ListUnissuable() (out []Unissuable) {
	if s.Grants == nil || !s.Grants.Config.IsExtended() {
		return nil
	}

	groups := s.groupByShortName()
	for _, n := range s.SortedNodes() {
		list := s.GrantsOf(n.UUID)
		for _, i := range list.Items {
			if err := s.checkIssuableAmong(groups[grants.ShortenName(string(list.Name))], list, i); err != nil {
				out = append(out, Unissuable{n, i, err})
			}
		}
	}
	return out
}

// checkSubjects refuses a new grants file if the file adds a certificate that cannot be issued. A
// certificate that already had this problem in the given earlier state is tolerated. Otherwise the old
// problem would keep the administrator from removing other grants.
func (d *draft) checkSubjects(before *State) error {
	if !d.Grants.Config.IsExtended() {
		return nil
	}
	d.deriveGrants(nil)
	for _, u := range d.ListUnissuable() {
		had := before.GrantsOf(u.Node.UUID)
		old := had.Item(u.Item.Name)
		if old == nil || !reflect.DeepEqual(old.Certificate, u.Item.Certificate) || before.CheckIssuable(had, old) == nil {
			return badFormat("%v", grants.Locate("grants", d.Grants.Text, u.Reason))
		}
	}
	return nil
}
