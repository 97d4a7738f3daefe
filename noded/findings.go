package noded

import (
	"rolekey/internal/report/finding"
	"rolekey/internal/report/textform"
)

// describeError returns a finding of severity Error about this machine, to be shown to the local
// administrator.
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

// formatProblems formats each finding and its remedies as one line, for the plain-text problem fields
// that replies keep for compatibility. The result is never nil.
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
