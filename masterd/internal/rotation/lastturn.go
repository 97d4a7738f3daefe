package rotation

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/internal/restarts"
)

// The master does not give up on a former candidate whose restart it blocks itself. When that node has
// used up its time, it gets one turn in each phase, and a fixed time to use it.

// TurnPatience is that time.
const TurnPatience = time.Minute

// LastTurn is the right of a node to restart a unit once in a phase, although it is down on other nodes.
type LastTurn struct {
	Node      cluster.NodeID
	Unit      string
	Authority string
}

// isOverdue reports whether the node of a service has lost the role, and has used up its time.
func (c *course) isOverdue(s service) bool {
	return c.hasLostRole(s.node) && c.in.Waited[s.node.UUID] >= LostPatience && s.progress != unprovable
}

// awaitsLastTurn reports whether an overdue service is still awaited. Its own report plays no part.
func (c *course) awaitsLastTurn(s service) bool {
	id := s.node.UUID
	end := max(LostPatience, c.in.WaitedEarlier[c.Name][id]) + TurnPatience
	return s.item != nil && s.item.Restart != "" && !c.in.Answers[id].Silent && c.in.Waited[id] < end && c.describeUnit(s.Unit).IsBlocked(id)
}

func (c *course) describeUnit(unit string) restarts.Situation {
	s := restarts.Situation{State: c.in.State, Unit: unit, Seen: map[cluster.NodeID]restarts.Status{}, Now: c.in.Now}
	for id, answer := range c.in.Answers {
		if answer.Report != nil {
			s.Seen[id] = restarts.ReadStatus(answer.Report, unit)
		}
	}
	return s
}

// ListLastTurns returns the turns that are due. A node gets none before it has the files of the phase,
// or while its time does not run.
func ListLastTurns(in Input) (turns []LastTurn) {
	for _, c := range listCourses(&in) {
		for _, s := range c.open {
			if s.blocked && c.isOverdue(s) && c.hasFiles(s, in.Answers[s.node.UUID].Report) && slices.Contains(c.listDelaying(), s.node.UUID) {
				turns = append(turns, LastTurn{s.node.UUID, s.Unit, c.Name})
			}
		}
	}
	return turns
}
