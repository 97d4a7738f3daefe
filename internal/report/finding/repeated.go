package finding

import "slices"

// OmitRepeatedRemedies shortens paragraphs in place. If a paragraph has several remedies and shares all
// of them with the previous paragraph, the repeated remedies are replaced by "see the commands above".
func OmitRepeatedRemedies(paragraphs []Paragraph) {
	for i := len(paragraphs) - 1; i > 0; i-- {
		isNew := func(r Remedy) bool { return !slices.Contains(paragraphs[i-1].Remedies, r) }
		if own := paragraphs[i].Remedies; len(own) > 1 && !slices.ContainsFunc(own, isNew) {
			paragraphs[i].Remedies = []Remedy{GiveAdvice("see the commands above")}
		}
	}
}
