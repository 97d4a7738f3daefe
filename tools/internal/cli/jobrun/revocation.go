package jobrun

import (
	"context"
	"net/http"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/cli/core"
)

// AddHooksFlag adds --ignore-hooks to a command that can take access away.
func (s *Submission) AddHooksFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&s.IgnoreHooks, "ignore-hooks", false, "skip hooks, so that none can veto or delay a revocation (only for root on the master; recorded in the audit log)")
}

// ChangeLogin changes or removes a user or a certificate of the remote API, and names the waiting
// jobs that the master has canceled because of that.
func ChangeLogin(ctx context.Context, a *core.App, verb, path string, body any) error {
	var canceled wire.CanceledJobs
	if err := a.Client.Call(ctx, verb, path, body, &canceled); err != nil || len(canceled.IDs) == 0 {
		return err
	}
	ids := make([]string, len(canceled.IDs))
	for i, id := range canceled.IDs {
		ids[i] = strconv.FormatInt(id, 10)
	}
	a.PrintWarning("Canceled the waiting jobs that were submitted with this login: %s", strings.Join(ids, ", "))
	return nil
}

// ConfirmLosses asks before a confirmation of grants overwrites or deletes what only nodes have.
func ConfirmLosses(ctx context.Context, a *core.App, body wire.GrantsConfirm) error {
	var plan wire.GrantsPlan
	body.DryRun = true
	if err := a.Client.Call(ctx, http.MethodPost, "/2/grants/confirm", body, &plan); err != nil || len(plan.Losses) == 0 {
		return err
	}
	for _, loss := range plan.Losses {
		a.PrintWarning("WARNING: %s", loss)
	}
	a.PrintWarning("To keep one, copy it from /var/lib/rolekey/grants on the node, and give it to gnt-cluster secret set or file set.")
	return a.RequireConfirmation("Overwrite or delete these files? (--yes-do-it does not ask.)")
}
