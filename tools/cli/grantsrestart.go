package cli

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/masterd/rapi/wire"
)

func (a *app) newGrantsAllowRestartCommand() *cobra.Command {
	var dryRun bool
	cmd := a.addJSONFlag(&cobra.Command{
		Use:   "allow-restart UNIT",
		Short: "Allow pending restarts although the unit is down on another node",
		Long: `Nodes restart the unit of a grant one at a time. To protect the service's quorum, a restart
is blocked while another node that has the unit is offline, or the unit is down or in an
unknown state there.

This command releases the pending restarts of UNIT, and names the nodes that no longer
block them. The restarts still run one at a time. Later restarts can be blocked again,
but an offline node that was named here is ignored for as long as it stays offline.

The command does not wait for the restarts: gnt-cluster grants status shows them.`,
		Example: "  gnt-cluster grants allow-restart --dry-run etcd.service\n  gnt-cluster grants allow-restart etcd",
		Args:    exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var got wire.AllowedRestarts
			if err := a.client.Call(cmd.Context(), http.MethodPost, "/2/grants/allow-restart", wire.AllowRestart{Unit: args[0], DryRun: dryRun}, &got); err != nil {
				return err
			}
			if a.asJSON {
				return a.printJSON(got)
			}
			a.printAllowedRestarts(got, dryRun)
			return nil
		},
	})
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "say which restarts would be allowed, but change nothing")
	return cmd
}

func (a *app) printAllowedRestarts(got wire.AllowedRestarts, dryRun bool) {
	if len(got.Nodes) == 0 {
		a.printNote("No restart of %s waits for a node on which it is down or unknown. Nothing is changed.", got.Unit)
		return
	}
	verb := submission{dryRun: dryRun}.chooseWording("restarts", "would restart")
	fmt.Fprintf(a.out, "%s %s on %s, one at a time, although:\n", got.Unit, verb, strings.Join(got.Nodes, ", "))
	for _, o := range got.Ignored {
		fmt.Fprintf(a.out, "  %s\n", o.Reason)
	}
}
