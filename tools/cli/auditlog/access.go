package auditlog

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rolekey/internal/report/auditsearch"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/cli/jobresult"
	"rolekey/tools/console"
)

func newAccessCommand(a *core.App) *cobra.Command {
	var date string
	var nodes []string
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     "access --on DATE",
		Short:   "Show who could log in as root on a day",
		Example: "  gnt-cluster audit access --on 2027-03-01\n  gnt-cluster audit access --on 2027-03-01 --node node4",
		Args:    core.ExactArgs(0),
		RunE:    func(cmd *cobra.Command, _ []string) error { return showAccess(cmd.Context(), a, date, nodes) },
	})
	cmd.Flags().StringVar(&date, "on", "", "the `DATE` of the day in UTC, such as 2027-03-01 (required)")
	cmd.Flags().StringSliceVar(&nodes, "node", nil, "read only the log of NODE (repeatable)")
	return cmd
}

func showAccess(ctx context.Context, a *core.App, date string, nodes []string) error {
	day, err := time.Parse(time.DateOnly, date)
	if err != nil {
		return console.UsageErrorf("Give the day with --on DATE, such as --on %s", a.Now().UTC().Format(time.DateOnly))
	}

	var answer wire.AuditAccess
	searchHere := func(m machine) (err error) {
		answer, err = m.listAccess(ctx, day, a.Now())
		return err
	}
	if err := fetchAnswer(ctx, a, "/2/audit/access", url.Values{"on": {date}, "node": nodes}, &answer, searchHere); err != nil {
		return err
	}

	if !a.AsJSON {
		if err := printAccess(a, answer.Nodes, date); err != nil {
			return err
		}
	}
	document := map[string][]auditsearch.Access{"nodes": append([]auditsearch.Access{}, answer.Nodes...)}
	return a.End(ctx, jobresult.Ending{JSON: document, Findings: answer.Findings, Verdict: incompleteVerdict})
}

// holderRow is a row of the table of holders: the kind, the name, the keys and the details.
type holderRow [4]string

// holderGroup lists the holders that could log in to the same nodes.
type holderGroup struct {
	nodes []string
	rows  []holderRow
}

// printAccess prints one table for each group of holders.
func printAccess(a *core.App, answers []auditsearch.Access, date string) error {
	var all, withGaps []string
	for _, answer := range answers {
		all = append(all, string(answer.Node))
		if len(answer.Gaps) > 0 {
			withGaps = append(withGaps, string(answer.Node))
		}
	}

	a.PrintData("Who could log in as root at some time of %s (UTC):", date)
	for _, g := range groupHolders(answers) {
		a.PrintData("\nOn %s:", describeNodes(g.nodes, all))
		if len(g.rows) == 0 {
			a.PrintData("  The log names nobody.")
			continue
		}

		lines := [][]string{{" ", "Kind", "Who", "Keys", "Details"}}
		for _, row := range g.rows {
			lines = append(lines, append([]string{" "}, row[:]...))
		}
		if err := console.WriteLines(a.Out, lines, ""); err != nil {
			return err
		}
	}

	// The findings give the reasons, but on standard error. A saved report must not look complete.
	if len(withGaps) > 0 {
		a.PrintData("\nNot known: others may have had access, too, on %s.", describeNodes(withGaps, all))
	}
	return nil
}

// groupHolders groups the holders by the nodes on which they could log in, so that each holder is
// printed once however many nodes there are. The groups with the most nodes come first. The nodes that
// have no holders form a last group without rows.
func groupHolders(answers []auditsearch.Access) (groups []holderGroup) {
	nodesOf := map[holderRow][]string{}
	var empty []string
	for _, answer := range answers {
		node := string(answer.Node)
		if len(answer.Holders) == 0 {
			empty = append(empty, node)
		}
		for _, h := range answer.Holders {
			row := formatHolder(h)
			nodesOf[row] = slices.Compact(append(nodesOf[row], node))
		}
	}

	for _, row := range slices.SortedFunc(maps.Keys(nodesOf), compareHolders) {
		i := slices.IndexFunc(groups, func(g holderGroup) bool { return slices.Equal(g.nodes, nodesOf[row]) })
		if i < 0 {
			i = len(groups)
			groups = append(groups, holderGroup{nodes: nodesOf[row]})
		}
		groups[i].rows = append(groups[i].rows, row)
	}

	slices.SortFunc(groups, func(a, b holderGroup) int {
		return cmp.Or(len(b.nodes)-len(a.nodes), slices.Compare(a.nodes, b.nodes))
	})
	if len(empty) > 0 {
		groups = append(groups, holderGroup{nodes: empty})
	}
	return groups
}

// compareHolders sorts people before nodes, and nodes before unmanaged keys.
func compareHolders(a, b holderRow) int {
	return cmp.Or(cmp.Compare(b[0], a[0]), slices.Compare(a[1:], b[1:]))
}

func formatHolder(h auditsearch.Holder) holderRow {
	var details []string
	for _, name := range slices.Sorted(maps.Keys(h.Details)) {
		if value := h.Details[name]; value != "" {
			details = append(details, name+": "+core.LocalizeTime(value))
		}
	}
	return holderRow{string(h.Kind), h.Name, strings.Join(h.Keys, ","), cmp.Or(strings.Join(details, "; "), "-")}
}

// describeNodes names the given nodes, which are a part of all nodes that answered. It names the other
// nodes instead if those are fewer.
func describeNodes(nodes, all []string) string {
	const mostListed = 3
	others := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return slices.Contains(nodes, name) })
	switch {
	case len(nodes) <= max(mostListed, len(others)):
		return strings.Join(nodes, ", ")
	case len(others) == 0:
		return fmt.Sprintf("all %d nodes that were searched", len(all))
	}
	return fmt.Sprintf("all %d nodes that were searched, except %s", len(all), strings.Join(others, ", "))
}
