package people

import (
	"context"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/internal/report/finding"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/cli/jobresult"
)

// NewSuspendedCommand returns the "gnt-cluster suspended" command.
func NewSuspendedCommand(a *core.App) *cobra.Command {
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     "suspended",
		Short:   "Review revoked access that a recovery brought back",
		Example: "  gnt-cluster suspended\n  gnt-cluster suspended confirm bob",
		Args:    core.ExactArgs(0),
		RunE:    func(cmd *cobra.Command, _ []string) error { return listSuspended(cmd.Context(), a) },
	})
	cmd.AddCommand(newSuspendedConfirmCommand(a))
	return cmd
}

func listSuspended(ctx context.Context, a *core.App) error {
	var got wire.Suspended
	if err := a.Client.Get(ctx, "/2/suspended", &got); err != nil {
		return err
	}

	if !a.AsJSON {
		printSuspended(a, got)
	}

	e := jobresult.Ending{JSON: got, Verdict: "Revocations may have been lost in the recovery."}
	for _, entry := range got.Entries {
		e.Printed = append(e.Printed, finding.Finding{
			Code:     "returned-access",
			Severity: finding.Warning,
			Text:     "access that a recovery gave back awaits a decision",
			Subjects: []finding.Subject{{Kind: finding.Kind(entry.Holder), Name: entry.Name, Detail: entry.Detail}},
		})
	}

	for _, node := range got.Unheard {
		e.Findings = append(e.Findings, finding.Finding{
			Code:     "node-unheard",
			Severity: finding.Unknown,
			Subjects: finding.AboutNode(node, ""),
			Text:     "not heard since the recovery",
		})
	}

	if !got.Recorded {
		e.Findings = append(e.Findings, finding.Finding{
			Code:     "recovery-unrecorded",
			Severity: finding.Warning,
			Advisory: true,
			Text:     "the last recovery took place below feature level 7, so nothing is suspended",
			Remedies: []finding.Remedy{finding.RunInCluster("gnt-cluster verify").WithCondition("to see what came back")},
		})
	}

	return a.End(ctx, e)
}

func printSuspended(a *core.App, s wire.Suspended) {
	for _, e := range s.Entries {
		status := "IN FORCE"
		if e.Suspended {
			status = "suspended"
		}
		a.PrintData("%s %s: %s %s\n  %s\n  to revoke it: %s\n  to keep it:   %s", e.Holder, e.Name, e.Kind, status, e.Detail, e.Revoke, e.Confirm)
	}
	if len(s.Entries) == 0 {
		a.PrintNote("Nothing is suspended.")
	}
}

func newSuspendedConfirmCommand(a *core.App) *cobra.Command {
	var dryRun bool
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     "confirm NAME",
		Short:   "Let a person, user or node keep the recovered access",
		Example: "  gnt-cluster suspended confirm bob\n  gnt-cluster suspended confirm rapi-user:monitor",
		Args:    core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return confirmSuspended(cmd.Context(), a, args[0], core.Submission{DryRun: dryRun})
		},
	})

	cmd.ValidArgsFunction = core.CompleteFromCluster(a, core.FetchSuspendedNames)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would be confirmed, but change nothing")
	return cmd
}

func confirmSuspended(ctx context.Context, a *core.App, name string, s core.Submission) error {
	path := "/2/suspended/confirm"
	if s.DryRun {
		path = core.AppendQuery(path, "dry-run=1")
	}

	confirmed := []wire.ReturnedAccess{}
	if err := a.Client.Call(ctx, http.MethodPost, path, wire.SuspendedConfirm{Name: name}, &confirmed); err != nil {
		return err
	}

	if a.AsJSON {
		return a.PrintJSON(confirmed)
	}
	for _, e := range confirmed {
		a.PrintData("%s %s of %s %s", s.ChooseWording("Confirmed", "Would confirm"), e.Kind, e.Holder, e.Name)
	}
	return nil
}

// warnOfSuspension warns that the given kinds of access of the named person or API user are suspended.
// Suspended access had been revoked, but came back when the cluster was recovered from older data.
// Nothing is printed if no kinds are given.
func warnOfSuspension(a *core.App, name string, kinds ...string) {
	if len(kinds) > 0 {
		a.PrintWarning("%s is suspended since a recovery (%s): see gnt-cluster suspended", name, strings.Join(kinds, ", "))
	}
}
