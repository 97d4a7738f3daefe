package auditlog

import (
	"context"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rolekey/internal/report/auditsearch"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
)

func newAccessCommand(a *core.App) *cobra.Command {
	var date string
	var nodes []string
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     "access --on DATE",
		Short:   "Show who could log in as root on a day",
		Example: "  gnt-cluster audit access --on 2027-03-01\n  gnt-cluster audit access --on yesterday --node node4",
		Args:    core.ExactArgs(0),
		RunE:    func(cmd *cobra.Command, _ []string) error { return showAccess(cmd.Context(), a, date, nodes) },
	})
	cmd.Flags().StringVar(&date, "on", "", "the `DATE` of the day in UTC, such as 2027-03-01 or yesterday (required)")
	cmd.Flags().StringSliceVar(&nodes, "node", nil, "read only the log of NODE (repeatable)")
	return cmd
}

func showAccess(ctx context.Context, a *core.App, date string, nodes []string) error {
	day, err := parseDay(date, a.Now())
	if err != nil {
		return err
	}

	var answer wire.AuditAccess
	searchHere := func(m machine) (err error) {
		answer, err = m.listAccess(ctx, day, a.Now())
		return err
	}
	parameters := url.Values{"on": {day.Format(time.DateOnly)}, "node": nodes}
	if err := fetchAnswer(ctx, a, "/2/audit/access", parameters, &answer, searchHere); err != nil {
		return err
	}

	if !a.AsJSON {
		isWhole := len(nodes) == 0 && !answer.Findings.LeavesOpen()
		if err := printAccess(a, answer, day, isWhole); err != nil {
			return err
		}
	}
	document := map[string][]auditsearch.Access{"nodes": append([]auditsearch.Access{}, answer.Nodes...)}
	hasHolders := slices.ContainsFunc(answer.Nodes, func(n auditsearch.Access) bool { return len(n.Holders) > 0 })
	return endSearch(ctx, a, document, answer.Findings, !hasHolders)
}

// printAccess prints the table of holders. isWhole means that all nodes of the cluster have answered.
func printAccess(a *core.App, found wire.AuditAccess, day time.Time, isWhole bool) error {
	t := newAccessTable(found.Nodes, day, isWhole)
	a.PrintData("Who could log in as root on %s (UTC):", day.Format(time.DateOnly))
	if rows := t.makeRows(collectHolders(found.Nodes)); len(rows) > 0 {
		a.PrintData("")
		if err := writeRows(a.Out, rows); err != nil {
			return err
		}
	}

	printUnknown(a, t, found)
	return nil
}

// printUnknown names the nodes for which the table t is empty or may be incomplete.
func printUnknown(a *core.App, t accessTable, found wire.AuditAccess) {
	var empty, withGaps []string
	for _, answer := range found.Nodes {
		if len(answer.Holders) == 0 {
			empty = append(empty, string(answer.Node))
		}
		if len(answer.Gaps) > 0 {
			withGaps = append(withGaps, string(answer.Node))
		}
	}
	if len(empty) > 0 {
		a.PrintData("\nThe log names nobody on %s.", t.describeNodes(empty))
	}

	// The findings give the reasons, but on standard error. A saved report must not look complete.
	if len(withGaps) > 0 {
		a.PrintData("\nNot known: others may have had access, too, on %s.", t.describeNodes(withGaps))
	}
	isSearched := func(node string) bool { return slices.Contains(t.nodes, node) }
	if others := slices.DeleteFunc(found.Findings.ListNames(finding.KindNode), isSearched); len(others) > 0 {
		a.PrintData("\nNot known: who had access on the machines that were not searched: %s.", strings.Join(others, ", "))
	}
}
