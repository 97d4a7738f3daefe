package finding

import (
	"fmt"
	"strings"
)

// The headlines of the status and of verify begin by counting findings. Where findings are shown as
// paragraphs, the headline must count the paragraphs instead.

// FormatProblemCount returns the sentence of the status that counts its errors and warnings.
func FormatProblemCount(problems int) string {
	if problems == 1 {
		return "1 problem needs attention."
	}
	return fmt.Sprintf("%d problems need attention.", problems)
}

// FormatErrorCount returns the sentence of verify that counts its errors and warnings.
func FormatErrorCount(errors, warnings int) string {
	count := func(n int, noun string) string {
		if n == 1 {
			return "1 " + noun
		}
		return fmt.Sprintf("%d %ss", n, noun)
	}

	text := "No errors"
	if errors > 0 {
		text = count(errors, "error")
	}
	if warnings > 0 {
		text += ", " + count(warnings, "warning")
	}
	return text + "."
}

// RecountProblems returns the headline of a status with the number of paragraphs in place of the number
// of findings in l. A headline that does not begin with the count of l is returned unchanged.
func RecountProblems(headline string, l List, paragraphs []Paragraph) string {
	return recount(headline, l, paragraphs, func(errors, warnings int) string { return FormatProblemCount(errors + warnings) })
}

// RecountErrors is like RecountProblems, for the headline of verify.
func RecountErrors(headline string, l List, paragraphs []Paragraph) string {
	return recount(headline, l, paragraphs, FormatErrorCount)
}

func recount(headline string, l List, paragraphs []Paragraph, format func(errors, warnings int) string) string {
	found, shown := map[Severity]int{}, map[Severity]int{}
	for _, f := range l {
		found[f.Severity]++
	}
	for _, p := range paragraphs {
		shown[p.Severity]++
	}

	if rest, ok := strings.CutPrefix(headline, format(found[Error], found[Warning])); ok {
		return format(shown[Error], shown[Warning]) + rest
	}
	return headline
}
