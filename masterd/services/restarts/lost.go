package restarts

import (
	"slices"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/internal/lists"
	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/rpc"
)

// CodeGrantLost is the code of the finding that DescribeLostFiles returns.
const CodeGrantLost finding.Code = "grant-lost"

// maxFormerUnits is the maximum number of systemd units that the master accepts from a node's report in
// addition to the units in the node's current grants.
const maxFormerUnits = 16

// ListUnits returns the systemd units of a node's current grants. They are followed by the units in
// report r that still need a reload or restart for grants that the node has lost.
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

// DescribeLostFiles returns the warning about a unit that is still running although its grant was
// withdrawn and the files are gone (see HasLostFiles).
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
