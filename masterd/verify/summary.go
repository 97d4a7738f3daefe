package verify

import (
	"fmt"
	"slices"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/textform"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
)

// writeSummary ends the report with the number of errors and warnings, and the most severe error.
// Findings with the same cause are counted once.
func (c *check) writeSummary() {
	var all finding.List
	var errs []*Finding
	for _, f := range c.findings {
		all = append(all, f.Stored)
		if f.Error() {
			errs = append(errs, f)
		}
	}

	causes := map[finding.Severity]int{}
	for _, f := range all.GroupByCause() {
		causes[f.Severity]++
	}

	result := finding.FormatErrorCount(causes[finding.Error], causes[finding.Warning])
	if len(errs) == 0 {
		logins := ""
		if c.count.logins > 0 {
			logins = formatCount(c.count.logins, "login") + " succeeded; "
		}
		result = fmt.Sprintf("%s %s answered; %s%s rejected.", result,
			formatCount(len(c.answers), "node"), logins, describeAttempts(c.count.refusedCalls+c.count.refusedLogins))
	}

	c.notices = append(c.notices, textform.MakeVerifySummary(result))
	c.writeLine(textform.VerifySummaryTitle)
	c.writeLine("  " + result)
	if len(errs) > 0 {
		f := slices.MinFunc(errs, func(a, b *Finding) int { return rankError(a) - rankError(b) })
		c.writeLine(textform.VerifyWorstPrefix + f.Row.Describe())
		c.writeLine(textform.VerifyAdvicePrefix + f.Row.Remedy)
	}
}

func describeAttempts(n int) string {
	if n == 1 {
		return "1 unauthorized attempt was"
	}
	return formatCount(n, "unauthorized attempt") + " were"
}

// maxNamesInLine limits the number of names in a line.
const maxNamesInLine = 20

// joinNames joins up to maxNamesInLine names for a message, and replaces the rest with a count.
func joinNames(names []string) string { return safetext.JoinNames(names, maxNamesInLine) }

func joinNodes(nodes []*state.Node) string {
	var names []string
	for _, n := range nodes {
		names = append(names, string(n.Name))
	}
	return joinNames(names)
}

func formatCount(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
