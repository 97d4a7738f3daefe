package restarts

import (
	"slices"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/grants"
	"rolekey/internal/lists"
	"rolekey/internal/safetext"
	"rolekey/rpc"
)

// CodeGrantLost is the code of the finding that DescribeLostFiles returns.
const CodeGrantLost finding.Code = "grant-lost"

// maxFormerUnits limits the units that the master takes from a node's report rather than from its grants.
const maxFormerUnits = 16

// ListUnits returns the units of a node's grants, and then those that are due for grants that it has lost.
func ListUnits(list *grants.List, r *rpc.GrantsReport) (units []string) {
	for _, i := range list.Items {
		if i.Unit() != "" {
			units = lists.AppendNew(units, i.Unit())
		}
	}

	limit := len(units) + maxFormerUnits
	for _, u := range r.Units {
		if len(units) < limit && grants.CheckUnit(u.Unit) == nil {
			units = lists.AppendNew(units, u.Unit)
		}
	}
	return units
}

// HasLostFiles reports whether a unit's reload or restart has failed since its node lost a grant.
func HasLostFiles(r *rpc.GrantsReport, unit string) bool {
	return slices.ContainsFunc(r.Units, func(u rpc.UnitReport) bool { return u.Unit == unit && u.FilesGone })
}

// DescribeLostFiles returns the warning about a unit for which HasLostFiles holds.
func DescribeLostFiles(node cluster.Name, unit string) finding.Finding {
	word := safetext.QuoteWord(unit)
	return finding.Finding{
		Code:     CodeGrantLost,
		Severity: finding.Warning,
		Subjects: finding.AboutNode(node, ""),
		Text:     "unit " + unit + " still runs with a lost grant, whose files are gone; stop or reconfigure it",
		Remedies: []finding.Remedy{
			finding.RunOnNode(node, "systemctl stop "+word).WithCondition("if the node does not need the service"),
			finding.RunOnNode(node, "systemctl try-restart "+word).WithCondition("or, when its configuration does not name these files any more"),
		},
	}
}
