package finding

import "slices"

// OmitRepeatedRemedies returns a copy of l for display. Consecutive findings often have the same
// remedies, for example if they concern one unresponsive node. If a finding has several remedies and
// shares all of them with the previous finding, the repeated remedies are replaced by "see the commands
// above".
func (l List) OmitRepeatedRemedies() List {
	shown := slices.Clone(l)
	for i := 1; i < len(l); i++ {
		isNew := func(r Remedy) bool { return !slices.Contains(l[i-1].Remedies, r) }
		if len(l[i].Remedies) > 1 && !slices.ContainsFunc(l[i].Remedies, isNew) {
			shown[i].Remedies = []Remedy{GiveAdvice("see the commands above")}
		}
	}
	return shown
}
