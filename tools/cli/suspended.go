package cli

import (
	"context"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/masterd/rapi/wire"
)

func (a *app) newSuspendedCommand() *cobra.Command {
	cmd := a.addJSONFlag(&cobra.Command{
		Use:   "suspended",
		Short: "List and confirm access that a recovery gave back",
		Long: `A recovery or a restore undoes revocations that it did not know. When a node returns with
a newer map whose signatures verify, the master suspends what that map had revoked: SSH
keys, certificates, users of the remote API and grants. This command lists that, and what
came back and is not suspended. Decide on each entry: revoke it with the usual command, or
keep it with the subcommand confirm.

Exit codes: 0 nothing awaits a decision, and all nodes have reported; 3 otherwise.`,
		Example: "  gnt-cluster suspended\n  gnt-cluster suspended confirm bob",
		Args:    exactArgs(0),
		RunE:    func(cmd *cobra.Command, _ []string) error { return a.listSuspended(cmd.Context()) },
	})
	cmd.AddCommand(a.newSuspendedConfirmCommand())
	return cmd
}

func (a *app) listSuspended(ctx context.Context) error {
	var got wire.Suspended
	if err := a.client.Get(ctx, "/2/suspended", &got); err != nil {
		return err
	}
	if err := a.printSuspended(got); err != nil {
		return err
	}
	if !got.Recorded {
		a.printWarning("The last recovery took place below feature level 7, so nothing is suspended: gnt-cluster verify names what came back.")
	}
	if len(got.Unheard) > 0 {
		a.printWarning("Revocations may have been lost in the recovery. These nodes have not been heard since: %s", strings.Join(got.Unheard, ", "))
	}
	if len(got.Entries)+len(got.Unheard) > 0 {
		return &exitError{ExitPending, ""}
	}
	return nil
}

func (a *app) printSuspended(s wire.Suspended) error {
	if a.asJSON {
		return a.printJSON(s)
	}
	for _, e := range s.Entries {
		status := "IN FORCE"
		if e.Suspended {
			status = "suspended"
		}
		a.printData("%s %s: %s %s\n  %s\n  to revoke it: %s\n  to keep it:   %s", e.Holder, e.Name, e.Kind, status, e.Detail, e.Revoke, e.Confirm)
	}
	if len(s.Entries) == 0 {
		a.printNote("Nothing is suspended.")
	}
	return nil
}

func (a *app) newSuspendedConfirmCommand() *cobra.Command {
	var dryRun bool
	cmd := a.addJSONFlag(&cobra.Command{
		Use:   "confirm NAME",
		Short: "Keep all access of a person, user or node that a recovery gave back",
		Long: `Ends the suspension of a person or a user of the remote API, or accepts a node or a setting
as it is. No map from before the recovery suspends that access again. If several have the
name, give person:NAME, rapi-user:NAME, node:NAME or cluster:NAME.

Confirm the suspended grants of a node with gnt-cluster grants confirm, which shows the
files that change.`,
		Example: "  gnt-cluster suspended confirm bob\n  gnt-cluster suspended confirm rapi-user:monitor",
		Args:    exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.confirmSuspended(cmd.Context(), args[0], submission{dryRun: dryRun})
		},
	})
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "say what would be confirmed, but change nothing")
	return cmd
}

func (a *app) confirmSuspended(ctx context.Context, name string, s submission) error {
	path := "/2/suspended/confirm"
	if s.dryRun {
		path = appendQuery(path, "dry-run=1")
	}
	confirmed := []wire.ReturnedAccess{}
	if err := a.client.Call(ctx, http.MethodPost, path, wire.SuspendedConfirm{Name: name}, &confirmed); err != nil {
		return err
	}
	if a.asJSON {
		return a.printJSON(confirmed)
	}
	for _, e := range confirmed {
		a.printData("%s %s of %s %s", s.chooseWording("Confirmed", "Would confirm"), e.Kind, e.Holder, e.Name)
	}
	return nil
}

// warnOfSuspension says that a list shows access which is not in force.
func (a *app) warnOfSuspension(name string, kinds ...string) {
	if len(kinds) > 0 {
		a.printWarning("%s is suspended since a recovery (%s): see gnt-cluster suspended", name, strings.Join(kinds, ", "))
	}
}

// confirmLosses asks before a confirmation of grants overwrites or deletes what only nodes have.
func (a *app) confirmLosses(ctx context.Context, body wire.GrantsConfirm) error {
	var plan wire.GrantsPlan
	body.DryRun = true
	if err := a.client.Call(ctx, http.MethodPost, "/2/grants/confirm", body, &plan); err != nil || len(plan.Losses) == 0 {
		return err
	}
	for _, loss := range plan.Losses {
		a.printWarning("WARNING: %s", loss)
	}
	a.printWarning("To keep one, copy it from /var/lib/rolekey/grants on the node, and give it to gnt-cluster secret set or file set.")
	return a.requireConfirmation("Overwrite or delete these files? (--yes-do-it does not ask.)")
}
