package directops

import (
	"fmt"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
)

// PlanGanetiReport returns the command that stores a report. It shortens what is too long, because
// a refusal would let one node hide the findings about all.
func PlanGanetiReport(r wire.GanetiReport) (ops.Command, error) {
	var errs, warnings []state.GanetiFinding
	for _, f := range r.Findings {
		switch {
		case !slices.Contains(wire.GanetiCodes, f.Code) || f.Text == "":
			return ops.Command{}, ops.RefuseInput("Every finding needs a known code and a text")
		case f.Warning:
			warnings = append(warnings, shortenFinding(f))
		default:
			errs = append(errs, shortenFinding(f))
		}
	}
	return ops.GanetiReportSet.MakeCommand(state.GanetiReportChange{Findings: limitFindings(append(errs, warnings...))}), nil
}

const showAllFindings = "on Ganeti's master: rolekey ganeti status"

func shortenFinding(f wire.GanetiFinding) state.GanetiFinding {
	remedy := safetext.Line(f.Remedy)
	if remedy == "" || len(remedy) > state.MaxGanetiRemedy { // a cut command would be useless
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

// limitFindings replaces the end of a long list, whose errors come first, with one finding.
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

// TakesGrants reports whether roles remove a node that has grants. For a repeated request every
// removed node counts, because the first attempt may have taken them.
func TakesGrants(s *state.State, roles wire.GanetiRoles, repeated bool) bool {
	return s.Grants != nil && slices.ContainsFunc(s.SortedNodes(), func(n *state.Node) bool {
		isListed := slices.Contains(roles.Candidates, n.Name) || slices.Contains(roles.Regular, n.Name)
		return !isListed && ((n.IsInGanetiCluster() && len(s.GrantsOf(n.UUID).Items) > 0) || (repeated && n.Ganeti.Role == cluster.GanetiRemoved))
	})
}
