package health

import (
	"strings"

	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
)

// WithheldUntilPromotion explains why a node gets nothing new for a grant; see
// state.State.IsWithheldUntilPromotion.
const WithheldUntilPromotion = "withheld since the recovery, until the node is promoted"

// DescribeFormerCandidate returns the details of the condition FormerCandidate for n: the grants that are
// withheld from it, and whether Ganeti's roles can promote it. The result may be empty.
func DescribeFormerCandidate(s *state.State, n *state.Node) string {
	var details []string
	if names := s.ListWithheldUntilPromotion(n); len(names) > 0 {
		details = append(details, "it keeps its files and gets nothing new for these withheld grants: "+strings.Join(names, ", "))
	}
	if s.FollowsGanetiAfterRecovery() && !s.Ganeti.Older && !n.Ganeti.Held {
		details = append(details, "the master promotes it if Ganeti confirms its role")
	}
	return strings.Join(details, "; ")
}

// adviseOnFormerCandidate returns the commands with which the administrator decides about a node that
// awaits its promotion after a recovery.
func adviseOnFormerCandidate(n *state.Node) []finding.Remedy {
	name := safetext.QuoteWord(string(n.Name))
	return []finding.Remedy{
		adviseInCluster("if you trust the machine, to keep it as a candidate", "gnt-node promote "+name),
		adviseInCluster("to keep it as a regular node, without the grants of candidates", "gnt-node demote "+name),
		adviseInCluster("if it is gone, stolen or broken into", "gnt-node remove "+name),
	}
}
