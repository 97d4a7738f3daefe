package state

import (
	"slices"

	"rolekey/internal/grants"
)

// A recovery takes the candidate role from every node except the one on which it runs. It cannot tell a
// machine that was merely down from one that was stolen or broken into. Such a node therefore awaits its
// promotion: it stays a regular node until an administrator promotes, demotes or removes it.
//
// Meanwhile the roster still assigns it the grants of a candidate, so that it keeps their files and its
// services keep running. But the master sends it no content for these grants.

// LevelAwaitedPromotion is the feature level from which a node that awaits its promotion keeps doing so
// after a change that leaves its role alone, such as one of vm_capable.
const LevelAwaitedPromotion = 14

// AwaitsPromotion reports whether a recovery has taken the candidate role from the node, and nobody has
// decided yet whether the node gets that role back.
func (n *Node) AwaitsPromotion() bool {
	return n.WasCandidate && !n.Flags.MasterCandidate && !n.Flags.Offline && !n.Flags.Drained && n.Flags.MasterCapable
}

// Again returns the nodes that await their promotion after a recovery, sorted by UUID.
func (s *State) Again() []*Node { return s.selectNodesByID((*Node).AwaitsPromotion) }

// FollowsGanetiAfterRecovery reports whether Ganeti's roles decide which nodes get the candidate role
// back after a recovery. Otherwise an administrator decides. That includes a cluster with autolock, in
// which a machine that answers may be running from a stolen disk.
func (s *State) FollowsGanetiAfterRecovery() bool { return s.Ganeti != nil && !s.Lock.On }

// IsWithheldUntilPromotion reports whether n has the named grant only because it was a candidate before
// a recovery. The master must send the node no secret, file or certificate for such a grant.
func (s *State) IsWithheldUntilPromotion(n *Node, grant string) bool {
	if !n.AwaitsPromotion() || s.GrantsOf(n.UUID).Item(grant) == nil {
		return false
	}

	at := slices.IndexFunc(s.Grants.Config.Grants, func(g grants.Grant) bool { return g.Name == grant })
	to := s.Grants.Config.Grants[at].To
	if slices.Contains(to, grants.ToCandidates) && slices.Contains(to, grants.ToRegular) {
		return false
	}

	// Another selector, such as a tag, counts only if the administrator has confirmed it.
	others := slices.DeleteFunc(slices.Clone(to), func(selector string) bool { return selector == grants.ToCandidates })
	facts := n.facts()
	isConfirmed := n.Confirmed == nil || n.Confirmed.Selects(others)
	return !facts.Selects(others) || !isConfirmed
}

// ListWithheldUntilPromotion returns the names of n's grants for which IsWithheldUntilPromotion is true.
func (s *State) ListWithheldUntilPromotion(n *Node) (names []string) {
	for _, i := range s.GrantsOf(n.UUID).Items {
		if s.IsWithheldUntilPromotion(n, i.Name) {
			names = append(names, i.Name)
		}
	}
	return names
}
