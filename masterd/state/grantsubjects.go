package state

import (
	"reflect"

	"rolekey/internal/grants"
)

// A node's name can make a subject too long, or the same as another node's. A description that
// causes this is refused. A change of a node is not, because it may be a revocation: the node then
// gets no certificate for that grant, and all others as before.

// Unissuable is a certificate that a node should get and cannot.
type Unissuable struct {
	Node   *Node
	Item   *grants.Item
	Reason error
}

// CheckIssuable returns why the node of a list can get no certificate for one of its items, or nil.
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

// ListUnissuable returns the certificates that cannot be issued, by node and grant.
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

// checkSubjects refuses a description that adds a certificate which cannot be issued. One that
// could not be issued before either must not keep root from taking other grants away.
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
