package cli

import (
	"context"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/masterd/rapi/wire"
)

// addHooksFlag adds --ignore-hooks to a command that can take access away.
func (s *submission) addHooksFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&s.ignoreHooks, "ignore-hooks", false, "run no hooks, so that none can veto or delay a revocation; for root on the master, and audited")
}

// changeLogin changes or removes a user or a certificate of the remote API, and names the waiting
// jobs that the master has canceled because of that.
func (a *app) changeLogin(ctx context.Context, verb, path string, body any) error {
	var canceled wire.CanceledJobs
	if err := a.client.Call(ctx, verb, path, body, &canceled); err != nil || len(canceled.IDs) == 0 {
		return err
	}
	ids := make([]string, len(canceled.IDs))
	for i, id := range canceled.IDs {
		ids[i] = strconv.FormatInt(id, 10)
	}
	a.printWarning("Canceled the waiting jobs that were submitted with this login: %s", strings.Join(ids, ", "))
	return nil
}
