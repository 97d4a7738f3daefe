package state

import (
	"errors"
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/pki"
)

// needsNewToken lists the error codes of a refused join whose hint advises creating a new join token.
var needsNewToken = []cluster.Code{cluster.CodeTokenUnknown, cluster.CodeTokenUsed, cluster.CodeTokenExpired, cluster.CodeTokenNodeMismatch}

// Advise adapts the hint in the error for a refused join, so that the suggested commands work in the
// current state. r is the record of the join token that was used. The hint takes three rules into
// account. A member of the cluster can be added only with --readd, and that revokes the member's keys.
// Only a member can be removed. The master can be neither readded nor removed.
func (s *State) Advise(r pki.Record, refused error) error {
	var e *cluster.Error
	if !errors.As(refused, &e) || !slices.Contains(needsNewToken, e.Code) {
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
