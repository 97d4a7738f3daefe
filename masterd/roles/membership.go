package roles

import (
	"rolekey/cluster"
	"rolekey/masterd/state"
)

// PlanRemove plans the removal of a node, as Ganeti's LUNodeRemove does. The candidate
// pool is filled up afterwards, so that the removal never waits for a promotion.
func PlanRemove(s *state.State, ref string) (Plan, error) {
	n, err := Find(s, ref)
	if err != nil {
		return Plan{}, err
	}
	if n.UUID == s.Master {
		return Plan{}, refuse(WrongInput, "Node is the master node, failover to another node is required")
	}

	p := Plan{
		Node:     n.UUID,
		Name:     n.Name,
		OldFlags: n.Flags,
		OldRole:  s.Role(n.UUID),
		NewRole:  cluster.RoleRegular,
		NewFlags: n.Flags,
		Remove:   true,
		Results:  []Flag{},
		Messages: append(originNotices(s, n), listGanetiRemovalWarnings(s, n)...),
	}
	p.NewFlags.MasterCandidate = false
	p.setSteps(true)
	return p, nil
}

// PlanJoin plans what happens when a newly added node first contacts the master. The node is promoted
// if it is eligible and the candidate pool has room. Otherwise the plan has no steps.
func PlanJoin(s *state.State, id cluster.NodeID) (Plan, error) {
	return planPromotionIf(s, id, func(n *state.Node) bool { return eligible(n) && roomForOne(s, id) })
}

// PlanPromote plans the promotion of a node that PlanPool chose. The plan is empty if the
// node is already a candidate, or may no longer become one.
func PlanPromote(s *state.State, id cluster.NodeID) (Plan, error) {
	return planPromotionIf(s, id, eligible)
}

// planPromotionIf plans the promotion of node id. The plan has no steps if the node is already a
// candidate, or if mayPromote returns false for it.
func planPromotionIf(s *state.State, id cluster.NodeID, mayPromote func(*state.Node) bool) (Plan, error) {
	n := s.Node(id)
	if n == nil {
		return Plan{}, refuse(UnknownEntity, "Node '%s' not known", id)
	}

	p := Plan{
		Node:     n.UUID,
		Name:     n.Name,
		OldFlags: n.Flags,
		NewFlags: n.Flags,
		OldRole:  s.Role(id),
		NewRole:  s.Role(id),
		Results:  []Flag{},
	}

	if n.Flags.MasterCandidate || !mayPromote(n) {
		return p, nil
	}
	return promote(p), nil
}

func promote(p Plan) Plan {
	p.NewFlags.MasterCandidate = true
	p.NewRole = cluster.RoleCandidate
	p.Messages = []Message{info("Auto-promoting node to master candidate")}
	p.setSteps(false)
	return p
}
