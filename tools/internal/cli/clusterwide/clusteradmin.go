package clusterwide

import (
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tools/internal/apiclient"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/cli/flagvalue"
	"rolekey/tools/internal/cli/jobrun"
	"rolekey/tools/internal/help"
	"rolekey/tools/internal/leavetext"
	"rolekey/tools/internal/output"
)

// NewQueueCommand returns the command queue.
func NewQueueCommand(a *core.App) *cobra.Command {
	return a.AddJSONFlag(&cobra.Command{
		Use:       "queue drain|undrain|info",
		Short:     "Stop or resume accepting new jobs",
		Example:   "  gnt-cluster queue drain\n  gnt-cluster queue info",
		ValidArgs: []string{"drain", "undrain", "info"},
		Args:      core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch args[0] {
			case "drain", "undrain":
				return a.Client.Call(cmd.Context(), http.MethodPut, "/2/queue", wire.Queue{Drained: args[0] == "drain"}, nil)
			case "info":
			default:
				return core.UsageErrorf("Command '%s' is not valid.\nWant drain, undrain or info", args[0])
			}
			var q wire.Queue
			if err := a.Client.Get(cmd.Context(), "/2/queue", &q); err != nil {
				return err
			}
			if a.AsJSON {
				return a.PrintJSON(q)
			}
			word := "unset"
			if q.Drained {
				word = "set"
			}
			fmt.Fprintf(a.Out, "The drain flag is %s\n", word)
			return nil
		},
	})
}

// NewRenameClusterCommand returns the command rename.
func NewRenameClusterCommand(a *core.App) *cobra.Command {
	var s jobrun.Submission
	var force bool
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     "rename NAME",
		Short:   "Change the cluster's name",
		Example: "  gnt-cluster rename cluster2.example.org",
		Args:    core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			name, err := flagvalue.ParseName(args[0])
			if err != nil {
				return err
			}
			if !force {
				if err := a.RequireConfirmation(fmt.Sprintf("This will rename the cluster to '%s'. Continue?", name)); err != nil {
					return err
				}
			}
			return changeCluster(cmd.Context(), a, s, "/2/name", wire.ClusterRename{Name: name})
		},
	})
	cmd.Flags().BoolVarP(&force, "force", "f", false, "do not ask for confirmation")
	help.OfferYes(cmd, &force)
	s.AddFlags(cmd)
	return cmd
}

// NewDestroyCommand returns the command destroy.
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
				return apiclient.NotMasterError(string(i.Master))
			case i.Rolekey.Ganeti != "":
				return &core.PrereqError{Class: "wrong_state", Text: "This cluster runs beside Ganeti, which depends on it.", Hint: "release Ganeti first: rolekey ganeti release"}
			case i.Rolekey.Nodes > 1:
				form := "There are still %d node(s) in this cluster." // Ganeti's
				if a.IsInteractive() {
					form = "The cluster still has %d other node(s)."
				}
				return &core.PrereqError{Class: "wrong_input", Text: fmt.Sprintf(form, i.Rolekey.Nodes-1), Hint: "remove them first: gnt-node remove NODE"}
			}
			node := a.Client.NewNodedClient()
			defer node.Close()
			var left rpc.LeaveReply
			if !yes {
				if node.Do(cmd.Context(), http.MethodGet, rpc.LocalLeave, nil, &left) == nil {
					fmt.Fprint(a.Err, output.AdaptProse(a.Err, leavetext.Forecast(left, deleteKeys)))
				}
				return core.UsageErrorf("You cannot undo the destruction of a cluster. To confirm it, give --yes-do-it")
			}
			if err := node.Do(cmd.Context(), http.MethodPost, rpc.LocalLeave, rpc.LeaveRequest{Certain: true, DeleteAdminKeys: deleteKeys}, &left); err != nil {
				return fmt.Errorf("destroy cluster: %w", err)
			}
			a.PrintNote("Cluster %s is destroyed.", i.Name)
			fmt.Fprint(a.Err, output.AdaptProse(a.Err, leavetext.Warning(left)))
			return nil
		},
	}
	cmd.Flags().BoolVar(&yes, "yes-do-it", false, "confirm the destruction")
	cmd.Flags().BoolVar(&yes, "ya-rly", false, "same as --yes-do-it, as in Ganeti")
	cmd.Flags().Lookup("ya-rly").Hidden = true
	cmd.Flags().BoolVar(&deleteKeys, leavetext.Option, false, leavetext.OptionHelp)
	return cmd
}
