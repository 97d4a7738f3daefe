package verify

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// writeSummary ends the report with the most important results.
func (c *check) writeSummary() {
	c.writeSection("Summary")
	var errs []*Finding
	for _, f := range c.findings {
		if f.Error() {
			errs = append(errs, f)
		}
	}
	warnings := len(c.findings) - len(errs)
	if len(errs) == 0 {
		c.writeLine(fmt.Sprintf("  No errors%s. %s answered; %s succeeded; %s rejected.",
			formatWarnings(warnings), formatCount(len(c.answers), "node"), formatCount(c.count.logins, "login"), describeAttempts(c.count.refusedCalls+c.count.refusedLogins)))
		return
	}
	c.writeLine(fmt.Sprintf("  %s%s%s.", formatCount(len(errs), "error"), locateErrors(errs), formatWarnings(warnings)))
	f := slices.MinFunc(errs, func(a, b *Finding) int { return slices.Index(worst, a.Code) - slices.Index(worst, b.Code) })
	c.writeLine("  Worst: " + strings.TrimSpace(f.Kind+" "+f.Name) + ": " + f.Text)
	c.writeLine("  What to do: " + f.Remedy)
}

func describeAttempts(n int) string {
	if n == 1 {
		return "1 unauthorized attempt was"
	}
	return formatCount(n, "unauthorized attempt") + " were"
}

// locateErrors returns the names of the nodes with errors.
func locateErrors(errs []*Finding) string {
	var nodes []string
	whole := false
	for _, f := range errs {
		if f.Kind != "node" {
			whole = true
		} else if !slices.Contains(nodes, f.Name) {
			nodes = append(nodes, f.Name)
		}
	}
	slices.Sort(nodes)
	names := formatCount(len(nodes), "node") + ": " + joinNames(nodes)
	switch {
	case len(nodes) == 0:
		return " of the cluster"
	case whole:
		return " of the cluster and on " + names
	}
	return " on " + names
}

// mostNames limits the number of names in a line.
const mostNames = 20

// joinNames joins names, and counts those beyond the limit.
func joinNames(names []string) string {
	if more := len(names) - mostNames; more > 0 {
		return strings.Join(names[:mostNames], ", ") + " and " + strconv.Itoa(more) + " more"
	}
	return strings.Join(names, ", ")
}

func formatWarnings(warnings int) string {
	if warnings == 0 {
		return ""
	}
	return ", " + formatCount(warnings, "warning")
}

func formatCount(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
