package finding

import "slices"

// OmitRepeatedRemedies returns a copy of the list for display. Findings in a row often have one cure,
// such as those about a silent node; only the first spells it out.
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
