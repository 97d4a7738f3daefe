package health

import (
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/rapi/wire"
)

// listGanetiFindings returns findings about differences between Rolekey and the Ganeti cluster. It
// omits a difference in a node's role if h.Remaining already reports that the node's demotion was
// ignored.
func listGanetiFindings(h *Assessment) (list finding.List) {
	if h.State.Ganeti == nil || !h.Leads {
		return nil
	}

	for _, d := range CompareGaneti(h.State, h.Now) {
		isAboutRole := d.Code == string(wire.GanetiRoleDiffers) || d.Code == string(wire.GanetiDemotionIgnored)
		isDemotion := func(e remaining.Entry) bool {
			return e.Reason == remaining.DemotionIgnored && e.Holder.Name == string(d.Node)
		}
		if isAboutRole && slices.ContainsFunc(h.Remaining, isDemotion) {
			continue
		}

		f := finding.Finding{Code: finding.Code(d.Code), Severity: d.Level, Text: safetext.Line(d.Text), Remedies: d.Remedies}
		if d.Node != "" {
			f.Subjects = finding.AboutNode(d.Node, "")
		}
		if d.Remedy != "" {
			f.Remedies = []finding.Remedy{finding.GiveAdvice(safetext.Line(d.Remedy))}
		}
		list = append(list, f)
	}

	for _, n := range h.State.SortedNodes() {
		if n.Ganeti.Held && n.Ganeti.Role == cluster.GanetiRegular && !n.Flags.Offline {
			endHold := finding.RunInCluster("rolekey node modify --master-capable=yes --drained=no " + string(n.Name))
			list = append(list, finding.Finding{
				Code:     finding.Code(wire.GanetiRoleDiffers),
				Severity: finding.OK,
				Subjects: finding.AboutNode(n.Name, ""),
				Text:     "is held, so sync would not copy a promotion in Ganeti",
				Remedies: []finding.Remedy{endHold.WithCondition("if you trust it")},
			})
		}
	}
	return groupFindings(list)
}
