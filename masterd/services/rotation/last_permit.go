package rotation

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/services/restarts"
)

// A CA rotation waits only a limited time for the services on a demoted node. However, the master
// itself may be blocking the restart of such a service, because the service is down on other nodes. In
// that case, the rotation does not give up when the time runs out. The node is instead allowed one
// restart in each phase (its "last permit"), and gets a fixed time to complete that restart.

// PermitPatience is the extra time that a CA rotation gives a demoted node, in each phase, to complete a
// restart that the master had blocked.
const PermitPatience = time.Minute

// LastPermit allows a demoted node to restart a unit once per rotation phase, even though the unit is
// down on other nodes.
type LastPermit struct {
	Node      cluster.NodeID
	Unit      string
	Authority string
}

// isOverdue reports whether service s runs on a demoted node for which the rotation has already waited
// LostPatience.
func (c *caRotation) isOverdue(s service) bool {
	return c.hasLostRole(s.node) && c.in.Waited[s.node.UUID] >= LostPatience && s.progress != unprovable
}

// awaitsLastPermit reports whether the rotation keeps waiting for an overdue service on a demoted node,
// because other nodes block its restart and the extra PermitPatience has not run out. The content of the
// demoted node's own report is ignored.
func (c *caRotation) awaitsLastPermit(s service) bool {
	id := s.node.UUID
	end := max(LostPatience, c.in.WaitedEarlier[c.Name][id]) + PermitPatience
	return s.item != nil && s.item.Restart != "" && !c.in.Answers[id].Silent && c.in.Waited[id] < end && c.describeUnit(s.Unit).IsBlocked(id)
}

func (c *caRotation) describeUnit(unit string) restarts.Situation {
	s := restarts.Situation{State: c.in.State, Unit: unit, Seen: map[cluster.NodeID]restarts.Status{}, Now: c.in.Now}
	for id, answer := range c.in.Answers {
		if answer.Report != nil {
			s.Seen[id] = restarts.ReadStatus(answer.Report, unit)
		}
	}
	return s
}

// ListLastPermits returns the blocked restarts that demoted nodes may perform anyway (see LastPermit). A
// node qualifies once the rotation has waited LostPatience for it. The node must also have the current
// phase's files, and must be holding up the rotation (see Plan.Delaying).
func ListLastPermits(in Input) (permits []LastPermit) {
	for _, c := range listCARotations(&in) {
		for _, s := range c.open {
			if s.blocked && c.isOverdue(s) && c.hasFiles(s, in.Answers[s.node.UUID].Report) && slices.Contains(c.listDelaying(), s.node.UUID) {
				permits = append(permits, LastPermit{s.node.UUID, s.Unit, c.Name})
			}
		}
	}
	return permits
}
