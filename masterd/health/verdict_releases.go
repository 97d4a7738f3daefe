package health

import (
	"rolekey/internal/report/finding"
)

const codeMixedReleases finding.Code = "mixed-releases"

// compareReleases returns a notice for each reachable node that runs a different release from the
// master.
func compareReleases(h *Assessment) (list finding.List) {
	own := h.Contacts[h.State.Master].Release
	for _, n := range h.Nodes {
		c := h.Contacts[n.ID]
		areBothKnown := own != "" && c.Release != "" && !c.Failed && !n.Has(Offline)
		if areBothKnown && c.Release != own {
			list = append(list, finding.Finding{
				Code:     codeMixedReleases,
				Severity: finding.OK,
				Subjects: finding.AboutNode(n.Name, c.Release),
				Text:     "runs another release than the master, which has " + own,
				Remedies: []finding.Remedy{finding.GiveAdvice("finish the upgrade by installing the same release on all nodes")},
			})
		}
	}
	return list
}
