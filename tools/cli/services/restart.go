package services

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
)

func newGrantsAllowRestartCommand(a *core.App) *cobra.Command {
	var dryRun bool
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     "allow-restart UNIT",
		Short:   "Allow pending restarts while the unit is down elsewhere",
		Example: "  gnt-cluster grants allow-restart --dry-run etcd.service\n  gnt-cluster grants allow-restart etcd",
		Args:    core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var got wire.AllowedRestarts
			if err := a.Client.Call(cmd.Context(), http.MethodPost, "/2/grants/allow-restart",
				wire.AllowRestart{Unit: args[0], DryRun: dryRun}, &got); err != nil {
				return err
			}

			if a.AsJSON {
				return a.PrintJSON(got)
			}
			printAllowedRestarts(a, got, dryRun)
			return nil
		},
	})

	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show which restarts would be allowed, but change nothing")
	return cmd
}

func printAllowedRestarts(a *core.App, got wire.AllowedRestarts, dryRun bool) {
	if len(got.Nodes) == 0 {
		a.PrintNote("No restart of %s waits for a node on which it is down or unknown. Nothing is changed.", got.Unit)
		return
	}
	verb := core.Submission{DryRun: dryRun}.ChooseWording("restarts", "would restart")
	fmt.Fprintf(a.Out, "%s %s on %s, one at a time, although:\n", got.Unit, verb, strings.Join(got.Nodes, ", "))
	for _, o := range got.Ignored {
		fmt.Fprintf(a.Out, "  %s\n", o.Reason)
	}
}
