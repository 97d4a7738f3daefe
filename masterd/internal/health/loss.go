package health

import (
	"rolekey/cluster"
	"rolekey/internal/finding/textform"
	"rolekey/masterd/internal/majority"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// CheckLoss is like roles.CheckLoss, but fits the hint of a refusal to the cluster. If Ganeti decides
// the roles, the hint has Ganeti's command for setting a voter offline instead of Rolekey's.
func CheckLoss(s *state.State, v roles.View, leaver cluster.NodeID, name func(cluster.NodeID) cluster.Name) error {
	short := majority.View(v).FindShortfall(leaver, name)
	if short == nil {
		return nil
	}

	command := textform.FormatOfflineCommand("NODE")
	if s.Ganeti != nil {
		command = textform.FormatGanetiOfflineCommand("NODE")
	}
	return &roles.PrereqError{Class: roles.WrongState, Msg: short.Text, Hint: short.Advise(command)}
}
