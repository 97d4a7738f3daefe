package noded

import (
	"rolekey/internal/finding"
	"rolekey/internal/finding/textform"
)

// describeError returns a finding about this machine, for its own root.
func describeError(code finding.Code, text string, remedies ...finding.Remedy) finding.Finding {
	return finding.Finding{Code: code, Severity: finding.Error, Text: text, Remedies: remedies}
}

// describeErrors returns one finding without remedies for each text.
func describeErrors(code finding.Code, texts ...string) (list finding.List) {
	for _, text := range texts {
		list = append(list, describeError(code, text))
	}
	return list
}

// formatProblems returns findings as the lines that the released members hold. The result is never nil.
func formatProblems(list finding.List) []string {
	lines := make([]string, len(list))
	for i, f := range list {
		lines[i] = f.Text
		if len(f.Remedies) > 0 {
			lines[i] += "; " + textform.FormatRemedies(f.Remedies)
		}
	}
	return lines
}
