package services

import (
	"net/http"

	"github.com/spf13/cobra"

	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
)

func newGrantsRenewCommand(a *core.App) *cobra.Command {
	var s core.Submission
	t := newPlanTable()
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     "renew GRANT",
		Short:   "Replace the certificates and keys of one grant",
		Example: "  gnt-cluster grants renew web",
		Args:    core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var plan wire.GrantsPlan
			if err := a.Client.Call(cmd.Context(), http.MethodPost, "/2/grants/renew", wire.GrantRenew{Grant: args[0], DryRun: s.DryRun}, &plan); err != nil {
				return err
			}
			return followGrants(cmd.Context(), a, s, t, plan)
		},
	})

	s.AddFlags(cmd)
	addPlanFlags(cmd, t)
	return cmd
}
