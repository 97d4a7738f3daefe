package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/internal/grants"
	"rolekey/internal/input/usertext"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/output"
)

func (a *app) newGrantsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "grants",
		Short: "Give the nodes' services certificates, secrets and files",
		Long: `A grant says which nodes get a certificate, a secret or a file for one of their services.
One text describes all grants. The nodes follow it by themselves: they renew certificates,
reload services, and delete what they should no longer have.

On a node, the files of a grant are in /var/lib/rolekey/grants/GRANT.

Only root on the master can change grants.`,
		Example: `  gnt-cluster grants edit
  gnt-cluster secret set app-token <token.txt
  gnt-cluster grants status`,
	}
	cmd.AddCommand(a.newGrantsEditCommand(), a.newGrantsApplyCommand(), a.newGrantsShowCommand(), a.newGrantsStatusCommand(), a.newGrantsConfirmCommand(), a.newGrantsAllowRestartCommand(), a.newFetchCommand())
	return cmd
}

func (a *app) newGrantsApplyCommand() *cobra.Command {
	var s submission
	t := newPlanTable()
	cmd := a.addJSONFlag(&cobra.Command{
		Use:   "apply FILE",
		Short: "Replace the description of the grants by a file",
		Long: `Replaces the whole description by FILE (-: standard input), and prints what each node gets
(+), gets anew (~) and loses (-). The command waits until all nodes have what they get, and
nothing of what they lose. Exit code 3 means that some do not; the command names them, and
says why.`,
		Example: `  gnt-cluster grants apply --dry-run grants.toml
  gnt-cluster grants show | sed s/30d/10d/ | gnt-cluster grants apply -`,
		Args: exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := a.readGrants(args[0])
			if err != nil {
				return err
			}
			return a.putGrants(cmd.Context(), s, t, wire.GrantsPut{Text: text, DryRun: s.dryRun})
		},
	})
	s.addFlags(cmd)
	addPlanFlags(cmd, t)
	return cmd
}

// readGrants reads a description. It finds the same errors as the master, but these name
// the file.
func (a *app) readGrants(path string) (string, error) {
	text, err := usertext.Read(path, a.openInput(), grants.MaxText)
	if err != nil {
		return "", fmt.Errorf("read grants: %w", err)
	}
	if err := a.client.CheckSendable(text); err != nil {
		return "", err
	}
	name := path
	if path == "-" {
		name = "standard input"
	}
	if len(bytes.TrimSpace(text)) == 0 { // such as from a pipe whose first command failed
		return "", usageErrorf("%s: there is no text; to take all grants away, leave a comment in it, such as # none", name)
	}
	if _, err := grants.Parse(name, string(text)); err != nil {
		return "", usageErrorf("%v", err)
	}
	return string(text), nil
}

func (a *app) putGrants(ctx context.Context, s submission, t *output.Table[wire.GrantsNodePlan], body wire.GrantsPut) error {
	var plan wire.GrantsPlan
	if err := a.client.Call(ctx, http.MethodPut, "/2/grants", body, &plan); err != nil {
		return err
	}
	return a.followGrants(ctx, s, t, plan)
}

// grantsChanged is the JSON of a change of grants.
type grantsChanged struct {
	wire.GrantsPlan
	Unreachable []wire.Unreachable `json:"unreachable"`
}

// followGrants prints what a change means, and waits until the nodes have it.
func (a *app) followGrants(ctx context.Context, s submission, t *output.Table[wire.GrantsNodePlan], plan wire.GrantsPlan) error {
	if !a.asJSON {
		if err := a.printPlan(t, plan); err != nil {
			return err
		}
		if s.dryRun {
			a.printNote("This was a dry run: nothing was changed.")
		}
	}
	return a.awaitGrants(ctx, s, plan)
}

func (a *app) awaitGrants(ctx context.Context, s submission, plan wire.GrantsPlan) error {
	out := grantsChanged{plan, []wire.Unreachable{}}
	var late error
	switch {
	case plan.Job == 0 && len(plan.Nodes) > 0 && !s.dryRun: // a warning says why no job waits
		late = &exitError{ExitPending, ""}
	case plan.Job == 0:
	case s.submit && !a.asJSON:
		fmt.Fprintf(a.out, "JobID: %d\n", plan.Job)
	case !s.submit:
		if s.printID {
			fmt.Fprintln(a.out, plan.Job)
		}
		state, err := a.awaitJob(ctx, plan.Job, a.newOwnFollower(plan.Job))
		if err == nil {
			err = state.decodeError(plan.Job)
		}
		if err != nil {
			return err
		}
		out.Unreachable = append(out.Unreachable, state.unreachable...)
		late = a.reportLateGrants(state.unreachable)
	}
	if a.asJSON {
		return errors.Join(a.printJSON(out), late)
	}
	return late
}

// reportLateGrants lists the nodes that have not confirmed a change of grants, those with the same
// reason together. It returns nil if there are none.
func (a *app) reportLateGrants(nodes []wire.Unreachable) error {
	if len(nodes) == 0 {
		return nil
	}
	a.printNote("The change is committed, but %d node(s) do not have what they should have:", len(nodes))
	var reasons []string
	names := map[string][]string{}
	for _, n := range nodes {
		text := describeAnswer(n)
		if n.GrantsUntil != nil {
			text += "; its certificates for services expire at " + output.FormatTime(*n.GrantsUntil)
		}
		if names[text] == nil {
			reasons = append(reasons, text)
		}
		names[text] = append(names[text], n.Node)
	}
	for _, text := range reasons {
		a.printNote("  %s: %s", strings.Join(names[text], ", "), text)
	}
	a.printNote("They keep trying; you need not repeat the command. See gnt-cluster grants status")
	return &exitError{ExitPending, ""}
}

// newPlanTable shows what a change of grants means for the nodes.
func newPlanTable() *output.Table[wire.GrantsNodePlan] {
	type r = wire.GrantsNodePlan
	t := &output.Table[r]{Columns: []output.Column[r]{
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

// addPlanFlags adds the options of a table to a command that changes grants. It refuses unknown
// fields before anything changes.
func addPlanFlags(cmd *cobra.Command, t *output.Table[wire.GrantsNodePlan]) {
	t.AddFlags(cmd)
	cmd.PreRunE = func(*cobra.Command, []string) error {
		_, err := t.SelectColumns(false)
		return err
	}
}

// printPlan prints what changes on each node, and then the warnings.
func (a *app) printPlan(t *output.Table[wire.GrantsNodePlan], p wire.GrantsPlan) error {
	var err error
	if len(p.Nodes) > 0 {
		err = printTable(a, t, p.Nodes)
	} else {
		a.printNote("This changes nothing for the nodes.")
	}
	for _, w := range p.Warnings {
		a.printWarning("WARNING: %s", w)
	}
	return err
}

// formatChanges lists the grants of a node with a sign before each.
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

func (a *app) newGrantsShowCommand() *cobra.Command {
	return a.addJSONFlag(&cobra.Command{
		Use:   "show",
		Short: "Print the description of the grants as it was written",
		Long: `Prints the description exactly as it was written. With --json, it also describes the
authorities, secrets and files, but not the contents of secrets and files.`,
		Example: "  gnt-cluster grants show >grants.toml",
		Args:    exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var g wire.Grants
			if err := a.client.Get(cmd.Context(), "/2/grants", &g); err != nil {
				return err
			}
			if a.asJSON {
				return a.printJSON(g)
			}
			if g.Text == "" {
				a.printNote("There are no grants yet. gnt-cluster grants edit begins with an example.")
			}
			if _, err := io.WriteString(a.selectRawOutput(), g.Text); err != nil {
				return fmt.Errorf("print grants: %w", err)
			}
			return nil
		},
	})
}

func (a *app) newGrantsConfirmCommand() *cobra.Command {
	var yes bool
	var s submission
	t := newPlanTable()
	cmd := a.addJSONFlag(&cobra.Command{
		Use:   "confirm [NODE...]",
		Short: "Give nodes the grants and scopes that need your consent",
		Long: `A change over the remote API never gives a node a grant or another name in its
certificates. If somebody adds a tag there, for example, the node gets the grants for this
tag only when root has confirmed it. gnt-cluster grants status lists such grants. The same
holds for scopes: the command names the people who become root on a node.

The command confirms the nodes as they are now; without NODE, all of them. See first with
--dry-run what they would get. After a recovery of the cluster from a backup, it also lets
the nodes follow the recovered description. If a node would then overwrite a secret or
delete files, the command names them and asks.`,
		Example: "  gnt-cluster grants confirm --dry-run\n  gnt-cluster grants confirm node4",
		Args:    cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			body := wire.GrantsConfirm{Nodes: []string{}, DryRun: s.dryRun}
			for _, ref := range args {
				body.Nodes = append(body.Nodes, normalizeName(ref))
			}
			if !s.dryRun && !yes {
				if err := a.confirmLosses(cmd.Context(), body); err != nil {
					return err
				}
			}
			var plan wire.GrantsPlan
			if err := a.client.Call(cmd.Context(), http.MethodPost, "/2/grants/confirm", body, &plan); err != nil {
				return err
			}
			return a.followGrants(cmd.Context(), s, t, plan)
		},
	})
	cmd.Flags().BoolVar(&yes, "yes-do-it", false, "do not ask before nodes overwrite or delete files after a recovery")
	s.addFlags(cmd)
	addPlanFlags(cmd, t)
	return cmd
}
