package state

import (
	"errors"
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/pki"
)

// needsNewString lists the refusals whose hint is to make another join token.
var needsNewString = []cluster.Code{cluster.CodeTokenUnknown, cluster.CodeTokenUsed, cluster.CodeTokenExpired, cluster.CodeTokenNodeMismatch}

// Advise adapts the hint of a refused admission to this state. A node that is in the
// cluster can only be added with --readd, which revokes its keys; one that is not cannot be
// removed, and neither is possible for the master.
func (s *State) Advise(r pki.Record, refused error) error {
	var e *cluster.Error
	if !errors.As(refused, &e) || !slices.Contains(needsNewString, e.Code) {
		return refused
	}
	n := s.Node(r.Node)
	switch {
	case e.Code == cluster.CodeTokenUsed && n == nil:
		return e.WithHint("Make a new one on the master: gnt-node add %s", r.Name)
	case e.Code == cluster.CodeTokenUsed && n.UUID == s.Master:
		return e.WithHint("%s is the master. To make a machine another node, create a token for another name: gnt-node add NAME", n.Name)
	case e.Code == cluster.CodeTokenUsed:
		return e.WithHint("%s. If you did not use the token, somebody else has it: gnt-node remove %s", adviseOnMember(n.Name), n.Name)
	case s.NodeByName(r.Name) != nil:
		return e.WithHint("%s", adviseOnMember(r.Name))
	}
	return refused
}

// adviseOnMember is the hint for a machine that wants to join under the name of a member.
func adviseOnMember(name cluster.Name) string {
	return fmt.Sprintf("%s is in the cluster, so another machine needs a token for another name: gnt-node add NAME. "+
		"Only if this machine replaces %[1]s: gnt-node add --readd %[1]s", name)
}
