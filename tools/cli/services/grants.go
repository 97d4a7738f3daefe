package services

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/internal/grants"
	"rolekey/internal/input/usertext"
	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/cli/jobresult"
	"rolekey/tools/console"
)

// NewGrantsCommand returns the "gnt-cluster grants" command.
func NewGrantsCommand(a *core.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "grants",
		Short: "Deliver certificates, secrets and files to services",
		Example: `  gnt-cluster grants edit
  gnt-cluster secret set app-token <token.txt
  gnt-cluster grants status`,
	}
	cmd.AddCommand(newGrantsEditCommand(a), newGrantsApplyCommand(a), newGrantsShowCommand(a), newGrantsStatusCommand(a),
		newGrantsConfirmCommand(a), newGrantsRenewCommand(a), newGrantsAllowRestartCommand(a), newFetchCommand(a))
	return cmd
}

func newGrantsApplyCommand(a *core.App) *cobra.Command {
	var s core.Submission
	t := newPlanTable()
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "apply FILE",
		Short: "Replace the grant definitions with those in a file",
		Example: `  gnt-cluster grants apply --dry-run grants.toml
  gnt-cluster grants show | sed s/30d/10d/ | gnt-cluster grants apply -`,
		Args: core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := readGrants(a, args[0])
			if err != nil {
				return err
			}
			return putGrants(cmd.Context(), a, s, t, wire.GrantsPut{Text: text, DryRun: s.DryRun})
		},
	})

	s.AddFlags(cmd)
	addPlanFlags(cmd, t)
	return cmd
}

// readGrants reads and validates the grant definitions in the file at path. The master would find the
// same errors, but could not include the file's name in them.
func readGrants(a *core.App, path string) (string, error) {
	text, err := usertext.Read(path, a.In, grants.MaxText)
	if err != nil {
		return "", fmt.Errorf("read grants: %w", err)
	}

	if err := a.Client.CheckSendable(text); err != nil {
		return "", err
	}

	name := path
	if path == "-" {
		name = "standard input"
	}
	if len(bytes.TrimSpace(text)) == 0 {
		// Empty input may come from a pipe whose first command failed, so do not treat it as "remove
		// all grants".
		return "", console.UsageErrorf("%s: there is no text; to take all grants away, leave a comment in it, such as # none", name)
	}
	if _, err := grants.Parse(name, string(text)); err != nil {
		return "", console.UsageErrorf("%v", err)
	}
	return string(text), nil
}

func putGrants(ctx context.Context, a *core.App, s core.Submission, t *console.Table[wire.GrantsNodePlan], body wire.GrantsPut) error {
	var plan wire.GrantsPlan
	if err := a.Client.Call(ctx, http.MethodPut, "/2/grants", body, &plan); err != nil {
		return err
	}
	return followGrants(ctx, a, s, t, plan)
}

// GrantsChanged is the JSON output of the commands that change grants.
type GrantsChanged struct {
	wire.GrantsPlan
	Unreachable []wire.Unreachable `json:"unreachable"`
}

// followGrants prints how a change of grants affects the nodes, and waits until the nodes have received
// the change.
func followGrants(ctx context.Context, a *core.App, s core.Submission, t *console.Table[wire.GrantsNodePlan], plan wire.GrantsPlan) error {
	if !a.AsJSON {
		if err := printPlan(a, t, plan); err != nil {
			return err
		}
		if s.DryRun {
			a.PrintNote("This was a dry run: nothing was changed.")
		}
	}
	return awaitGrants(ctx, a, s, plan)
}

// awaitGrants reports the result of a change of grants. If the master has started a job to send the
// change to the nodes, awaitGrants first waits for that job. Without --json, the caller must already
// have printed the plan.
func awaitGrants(ctx context.Context, a *core.App, s core.Submission, plan wire.GrantsPlan) error {
	out := GrantsChanged{plan, []wire.Unreachable{}}
	warnings := jobresult.ConvertWarnings(plan.Warnings...)
	if plan.Job == 0 || (s.Submit && a.AsJSON) {
		e := jobresult.Ending{JSON: out, Printed: warnings, Findings: plan.Known, DryRun: s.DryRun}
		if plan.Job == 0 && len(plan.Nodes) > 0 && !s.DryRun {
			// Nodes are affected, but no job tracks the delivery. One of plan.Warnings explains why.
			e.Findings = append(e.Findings, describeMissingJob())
		}
		return a.End(ctx, e)
	}

	return core.FollowJob(ctx, a, s, plan.Job, func(e *jobresult.Ending) error {
		out.Unreachable = append(out.Unreachable, e.Job.Unreachable...)
		e.JSON = out
		e.Printed = warnings
		e.Findings = append(e.Findings, plan.Known...)
		e.Job.OnlyServices = true
		return nil
	})
}

// describeMissingJob returns the finding for a change of grants that has no job. Without a job, nothing
// checks that the change reaches the nodes.
func describeMissingJob() finding.Finding {
	return finding.Finding{
		Code:     "not-awaited",
		Severity: finding.Unknown,
		Text:     "no job checks that the nodes get the change",
		Remedies: []finding.Remedy{jobresult.AdviseGrantsStatus()},
	}
}

// newPlanTable returns the table that shows how a change of grants affects each node.
func newPlanTable() *console.Table[wire.GrantsNodePlan] {
	type r = wire.GrantsNodePlan
	t := &console.Table[r]{Columns: []console.Column[r]{
		{Name: "node", Title: "Node", Value: func(r r) any { return r.Node }},
		{Name: "changes", Title: "Changes", Value: func(r r) any { return formatChanges(r) }},
		{Name: "added", Title: "Added", Value: func(r r) any { return r.Added }},
		{Name: "changed", Title: "Changed", Value: func(r r) any { return r.Changed }},
		{Name: "removed", Title: "Removed", Value: func(r r) any { return r.Removed }},
		{Name: "people", Title: "People", Value: func(r r) any { return append([]string{}, r.People...) }},
	}}
	t.Defaults = t.ListNames()[:2]
	return t
}

// addPlanFlags adds the output flags of table t to a command that changes grants. The command then
// rejects unknown column names before it changes anything.
func addPlanFlags(cmd *cobra.Command, t *console.Table[wire.GrantsNodePlan]) {
	t.AddFlags(cmd)
	cmd.PreRunE = func(*cobra.Command, []string) error {
		_, err := t.SelectColumns(false)
		return err
	}
}

// printPlan prints what changes on each node, and then the warnings.
func printPlan(a *core.App, t *console.Table[wire.GrantsNodePlan], p wire.GrantsPlan) error {
	var err error
	if len(p.Nodes) > 0 {
		err = core.PrintTable(a, t, p.Nodes)
	} else {
		a.PrintNote("This changes nothing for the nodes.")
	}

	for _, u := range p.Units {
		if u.Restart {
			a.PrintWarning("This restarts %s, one node at a time: %s", u.Unit, strings.Join(u.Nodes, ", "))
		} else {
			a.PrintWarning("This reloads %s: %s", u.Unit, strings.Join(u.Nodes, ", "))
		}
	}

	for _, line := range p.Unconfirmed {
		if !slices.Contains(p.UnconfirmedUnchanged, line) {
			a.PrintWarning("Note: %s", line)
		}
	}

	for _, w := range p.Warnings {
		a.PrintWarning("WARNING: %s", w)
	}
	return err
}

// formatChanges formats a node's changes as names with a prefix: "-" for removed, "+" for added and "~"
// for changed grants, and "+root:" for people who become root on the node.
func formatChanges(n wire.GrantsNodePlan) string {
	var words []string
	for _, change := range []struct {
		sign  string
		names []string
	}{{"-", n.Removed}, {"+", n.Added}, {"~", n.Changed}, {"+root:", n.People}} {
		for _, name := range change.names {
			words = append(words, change.sign+name)
		}
	}
	return strings.Join(words, " ")
}

func newGrantsShowCommand(a *core.App) *cobra.Command {
	return a.AddJSONFlag(&cobra.Command{
		Use:     "show",
		Short:   "Print the grant definitions",
		Example: "  gnt-cluster grants show >grants.toml",
		Args:    core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var g wire.Grants
			if err := a.Client.Get(cmd.Context(), "/2/grants", &g); err != nil {
				return err
			}

			if a.AsJSON {
				return a.PrintJSON(g)
			}

			if g.Text == "" {
				a.PrintNote("There are no grants yet. gnt-cluster grants edit begins with an example.")
			}
			if _, err := io.WriteString(a.SelectRawOutput(), g.Text); err != nil {
				return fmt.Errorf("print grants: %w", err)
			}
			return nil
		},
	})
}

func newGrantsConfirmCommand(a *core.App) *cobra.Command {
	var yes bool
	var s core.Submission
	t := newPlanTable()

	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     "confirm [NODE...]",
		Short:   "Approve grants and scopes that await root's confirmation",
		Example: "  gnt-cluster grants confirm --dry-run\n  gnt-cluster grants confirm node4",
		Args:    cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			body := wire.GrantsConfirm{Nodes: []string{}, DryRun: s.DryRun}
			for _, ref := range args {
				body.Nodes = append(body.Nodes, core.NormalizeName(ref))
			}

			if !s.DryRun && !yes {
				if err := core.ConfirmLosses(cmd.Context(), a, body); err != nil {
					return err
				}
			}

			var plan wire.GrantsPlan
			if err := a.Client.Call(cmd.Context(), http.MethodPost, "/2/grants/confirm", body, &plan); err != nil {
				return err
			}
			return followGrants(cmd.Context(), a, s, t, plan)
		},
	})

	cmd.Flags().BoolVar(&yes, "yes-do-it", false, "do not ask before nodes overwrite or delete files after a recovery")
	s.AddFlags(cmd)
	addPlanFlags(cmd, t)
	return cmd
}
