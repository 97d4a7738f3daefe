package clusterwide

import (
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tools/cli/core"
	"rolekey/tools/client"
	"rolekey/tools/console"
	"rolekey/tools/nodereport"
)

// NewDestroyCommand returns the command "gnt-cluster destroy".
func NewDestroyCommand(a *core.App) *cobra.Command {
	var yes, deleteKeys bool
	cmd := &cobra.Command{
		Use:     "destroy --yes-do-it",
		Short:   "Destroy a cluster that has only the master left",
		Example: "  gnt-cluster destroy --yes-do-it",
		Args:    core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var i wire.Info
			if err := a.Client.Get(cmd.Context(), "/2/info", &i); err != nil {
				return err
			}

			switch {
			case !i.Rolekey.Ready:
				return client.NotMasterError(string(i.Master))
			case i.Rolekey.Ganeti != "":
				return &core.PrereqError{
					Class: "wrong_state",
					Text:  "This cluster runs beside Ganeti, which depends on it.",
					Hint:  "release Ganeti first: rolekey ganeti release",
				}
			case i.Rolekey.Nodes > 1:
				form := "There are still %d node(s) in this cluster." // same wording as in Ganeti
				if a.IsInteractive() {
					form = "The cluster still has %d other node(s)."
				}
				return &core.PrereqError{Class: "wrong_input", Text: fmt.Sprintf(form, i.Rolekey.Nodes-1), Hint: "if they are not needed any more, remove them first: gnt-node remove NODE"}
			}

			node := a.Client.NewNodedClient()
			defer node.Close()

			var left rpc.LeaveReply
			if !yes {
				if node.Do(cmd.Context(), http.MethodGet, rpc.LocalLeave, nil, &left) == nil {
					fmt.Fprint(a.Err, console.AdaptProse(a.Err, nodereport.ForecastLeave(left, deleteKeys)))
				}
				return console.UsageErrorf("You cannot undo the destruction of a cluster. To confirm it, give --yes-do-it")
			}

			if err := node.Do(cmd.Context(), http.MethodPost, rpc.LocalLeave, rpc.LeaveRequest{Certain: true, DeleteAdminKeys: deleteKeys}, &left); err != nil {
				return fmt.Errorf("destroy cluster: %w", err)
			}

			a.PrintNote("Cluster %s is destroyed.", i.Name)
			fmt.Fprint(a.Err, console.AdaptProse(a.Err, nodereport.FormatLeaveWarning(left)))
			return nil
		},
	}

	cmd.Flags().BoolVar(&yes, "yes-do-it", false, "confirm the destruction")
	cmd.Flags().BoolVar(&yes, "ya-rly", false, "same as --yes-do-it, as in Ganeti")
	cmd.Flags().Lookup("ya-rly").Hidden = true
	cmd.Flags().BoolVar(&deleteKeys, nodereport.LeaveOption, false, nodereport.LeaveOptionHelp)
	return cmd
}
