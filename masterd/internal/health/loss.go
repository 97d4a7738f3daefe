package health

import (
	"errors"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/finding/textform"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// CheckLoss is like roles.CheckLoss, but fits the hint of a refusal to the cluster. If Ganeti decides
// the roles, the hint has Ganeti's command for setting a voter offline instead of Rolekey's.
func CheckLoss(s *state.State, v roles.View, leaver cluster.NodeID, name func(cluster.NodeID) cluster.Name) error {
	err := roles.CheckLoss(v, leaver, name)
	if refusal, ok := errors.AsType[*roles.PrereqError](err); ok && s.Ganeti != nil {
		refusal.Hint = strings.Replace(refusal.Hint, textform.FormatOfflineCommand("NODE"), textform.FormatGanetiOfflineCommand("NODE"), 1)
	}
	return err
}
