package ops

import (
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// PlanGanetiReport returns the command that stores a report on the Ganeti cluster. An oversized report
// is truncated rather than refused, because otherwise one node could suppress the findings about all
// nodes.
func PlanGanetiReport(r wire.GanetiReport) (Command, error) {
	var errs, warnings []state.GanetiFinding
	for _, f := range r.Findings {
		switch {
		case !slices.Contains(wire.GanetiCodes, f.Code) || f.Text == "":
			return Command{}, RefuseInput("Every finding needs a known code and a text")
		case f.Warning:
			warnings = append(warnings, shortenFinding(f))
		default:
			errs = append(errs, shortenFinding(f))
		}
	}
	return GanetiReportSet.MakeCommand(state.GanetiReportChange{Findings: limitFindings(append(errs, warnings...))}), nil
}

const showAllFindings = "on Ganeti's master: rolekey ganeti status"

func shortenFinding(f wire.GanetiFinding) state.GanetiFinding {
	remedy := safetext.Line(f.Remedy)
	if remedy == "" || len(remedy) > state.MaxGanetiRemedy { // a truncated command would be useless
		remedy = showAllFindings
	}
	return state.GanetiFinding{
		Code:    string(f.Code),
		Warning: f.Warning,
		Node:    f.Node,
		Text:    safetext.Shorten(safetext.Line(f.Text), state.MaxGanetiText),
		Remedy:  remedy,
	}
}

// limitFindings truncates list to state.MaxGanetiFindings entries, the last of which then states how
// many findings were dropped. In list, errors must come before warnings.
func limitFindings(list []state.GanetiFinding) []state.GanetiFinding {
	if len(list) <= state.MaxGanetiFindings {
		return list
	}
	const kept = state.MaxGanetiFindings - 1
	return append(list[:kept], state.GanetiFinding{
		Code:    string(wire.GanetiUnchecked),
		Warning: list[kept].Warning,
		Text:    fmt.Sprintf("%d more findings are not stored", len(list)-kept),
		Remedy:  showAllFindings,
	})
}

// TakesGrants reports whether any node loses its grants by being absent from the given Ganeti roles.
//
// The parameter repeated is true if the request is a retry. The first attempt may already have
// revoked a node's grants. So for a retry, an absent node also qualifies if it is already marked as
// removed from Ganeti.
func TakesGrants(s *state.State, roles wire.GanetiRoles, repeated bool) bool {
	return s.Grants != nil && slices.ContainsFunc(s.SortedNodes(), func(n *state.Node) bool {
		isListed := slices.Contains(roles.Candidates, n.Name) || slices.Contains(roles.Regular, n.Name)
		return !isListed && ((n.IsInGanetiCluster() && len(s.GrantsOf(n.UUID).Items) > 0) || (repeated && n.Ganeti.Role == cluster.GanetiRemoved))
	})
}
