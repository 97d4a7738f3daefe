package finding

import "slices"

// OmitRepeatedRemedies returns a copy of l for display. If a finding has several remedies and the
// previous finding has all of them too, they are replaced by "see the commands above". This is common,
// for example among the findings about one unresponsive node.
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
