package cli

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/internal/remaining"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/output"
)

func (a *app) newRemainingCommand() *cobra.Command {
	cmd := a.addJSONFlag(&cobra.Command{
		Use:   "remaining",
		Short: "List the revoked credentials that may still work",
		Long: `Asks the nodes, and lists every revoked credential that may still work: whose it is, on
which node, why, until when, and what closes it. What is not known counts as open.

Exit code 3 means that an entry is on a node of the cluster. Entries for removed machines,
and for certificates that can only expire, do not change the exit code.`,
		Example: "  gnt-cluster remaining\n  gnt-cluster remaining --json | jq '.remaining[] | select(.holder.name == \"bob\")'",
		Args:    exactArgs(0),
		RunE:    func(cmd *cobra.Command, _ []string) error { return a.listRemaining(cmd.Context()) },
	})
	cmd.AddCommand(a.newDismissCommand())
	return cmd
}

func (a *app) listRemaining(ctx context.Context) error {
	var r wire.Remaining
	if err := a.client.Get(ctx, "/2/remaining", &r); err != nil {
		return err
	}
	switch {
	case a.asJSON:
		if err := a.printJSON(r); err != nil {
			return err
		}
	case len(r.Remaining) == 0:
		a.printData("No remaining access.")
	default:
		a.printEntries(r.Remaining)
	}
	if r.Remaining.IsPending() {
		return &exitError{ExitPending, ""}
	}
	return nil
}

func (a *app) printEntries(list remaining.List) {
	var items [][]output.Item
	for _, e := range list {
		until := "it does not expire"
		if e.Until != nil {
			until = output.FormatTime(*e.Until)
		}
		items = append(items, []output.Item{
			{Key: "ID", Value: orNone(e.ID)},
			{Key: "Holder", Value: string(e.Holder.Kind) + " " + e.Holder.Name},
			{Key: "Credential", Value: strings.TrimSpace(string(e.Credential) + " " + strings.Join(e.Keys, ", "))},
			{Key: "Node", Value: orNone(string(e.Node))},
			{Key: "Reason", Value: fmt.Sprintf("%s (%s): %s", e.Reason, e.Severity, e.Detail)},
			{Key: "Until", Value: until},
			{Key: "Remedy", Value: e.Remedy},
		})
	}
	output.WriteList(a.out, items)
}

func (a *app) newDismissCommand() *cobra.Command {
	var dryRun bool
	cmd := a.addJSONFlag(&cobra.Command{
		Use:   "dismiss ID...",
		Short: "Take entries off the list of remaining access",
		Long: `Records that you have dealt with entries: for example, that a machine is switched off for
good, or that noded leave has run there. It closes nothing. It works for entries on offline
nodes and on removed machines, and for certificates that can only expire. A later
revocation gets a new entry.

Only root on the master can do this, and the audit log records it.`,
		Example: "  gnt-cluster remaining dismiss 3f9c2a71d04e",
		Args:    argsBetween(1, math.MaxInt),
		RunE:    func(cmd *cobra.Command, ids []string) error { return a.dismissEntries(cmd.Context(), ids, dryRun) },
	})
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only say what the command would dismiss")
	return cmd
}

func (a *app) dismissEntries(ctx context.Context, ids []string, dryRun bool) error {
	path, verb := "/2/remaining/dismiss", "Dismissed"
	if dryRun {
		path, verb = path+"?dry-run=1", "Would dismiss"
	}
	var r wire.RemainingDismissed
	if err := a.client.Call(ctx, http.MethodPost, path, wire.RemainingDismiss{IDs: ids}, &r); err != nil {
		return err
	}
	if a.asJSON {
		return a.printJSON(r)
	}
	if len(r.Dismissed) == 0 {
		a.printData("These entries are dismissed already.")
	}
	for _, e := range r.Dismissed {
		a.printData("%s %s: %s of %s %s, %s", verb, e.ID, e.Credential, e.Holder.Kind, e.Holder.Name, strings.TrimSpace(string(e.Reason)+" "+string(e.Node)))
	}
	return nil
}
