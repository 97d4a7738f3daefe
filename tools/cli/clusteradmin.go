package cli

import (
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"rolekey/masterd/rapi/wire"
	"rolekey/rpc"
	"rolekey/tools/internal/apiclient"
	"rolekey/tools/internal/leavetext"
)

func (a *app) newQueueCommand() *cobra.Command {
	return a.addJSONFlag(&cobra.Command{
		Use:   "queue drain|undrain|info",
		Short: "Make the job queue refuse new jobs, or accept them again",
		Long: `A drained queue accepts no new jobs. Queued jobs still run, and so do the cluster's
own. The flag stays when the master changes.`,
		Example:   "  gnt-cluster queue drain\n  gnt-cluster queue info",
		ValidArgs: []string{"drain", "undrain", "info"},
		Args:      exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch args[0] {
			case "drain", "undrain":
				return a.client.Call(cmd.Context(), http.MethodPut, "/2/queue", wire.Queue{Drained: args[0] == "drain"}, nil)
			case "info":
			default:
				return usageErrorf("Command '%s' is not valid.\nWant drain, undrain or info", args[0])
			}
			var q wire.Queue
			if err := a.client.Get(cmd.Context(), "/2/queue", &q); err != nil {
				return err
			}
			if a.asJSON {
				return a.printJSON(q)
			}
			word := "unset"
			if q.Drained {
				word = "set"
			}
			fmt.Fprintf(a.out, "The drain flag is %s\n", word)
			return nil
		},
	})
}

func (a *app) newRenameClusterCommand() *cobra.Command {
	var s submission
	var force bool
	cmd := a.addJSONFlag(&cobra.Command{
		Use:   "rename NAME",
		Short: "Change the cluster's name",
		Long: `Changes the name of the cluster. People, ssconf files and hooks use this name. Trust
depends on the cluster's UUID, which stays, so nothing is interrupted. To change the
address that the master holds, use gnt-cluster modify --master-ip.`,
		Example: "  gnt-cluster rename cluster2.example.org",
		Args:    exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			name, err := parseName(args[0])
			if err != nil {
				return err
			}
			if !force {
				if err := a.requireConfirmation(fmt.Sprintf("This will rename the cluster to '%s'. Continue?", name)); err != nil {
					return err
				}
			}
			return a.changeCluster(cmd.Context(), s, "/2/name", wire.ClusterRename{Name: name})
		},
	})
	cmd.Flags().BoolVarP(&force, "force", "f", false, "do not ask")
	s.addFlags(cmd)
	return cmd
}

func (a *app) newDestroyCommand() *cobra.Command {
	var yes, deleteKeys bool
	cmd := &cobra.Command{
		Use:   "destroy --yes-do-it",
		Short: "Destroy a cluster that has only the master left",
		Long: `Removes the last node, the master, and so ends the cluster. This destroys all of its
keys and its whole state; only a backup can bring them back. Remove the other nodes
first.

` + leavetext.Help,
		Example: "  gnt-cluster destroy --yes-do-it",
		Args:    exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var i wire.Info
			if err := a.client.Get(cmd.Context(), "/2/info", &i); err != nil {
				return err
			}
			switch {
			case !i.Rolekey.Ready:
				return apiclient.NotMasterError(string(i.Master))
			case i.Rolekey.Ganeti != "":
				return &prereqError{"wrong_state", "This cluster runs beside Ganeti, which depends on it.", "release Ganeti first: rolekey ganeti release"}
			case i.Rolekey.Nodes > 1:
				return &prereqError{"wrong_input", fmt.Sprintf("There are still %d node(s) in this cluster.", i.Rolekey.Nodes-1), "remove them first: gnt-node remove NODE"}
			}
			node := a.client.NewNodedClient()
			defer node.Close()
			var left rpc.LeaveReply
			if !yes {
				if node.Do(cmd.Context(), http.MethodGet, rpc.LocalLeave, nil, &left) == nil {
					fmt.Fprint(a.err, leavetext.Forecast(left, deleteKeys))
				}
				return usageErrorf("You cannot undo the destruction of a cluster. To confirm it, give --yes-do-it")
			}
			if err := node.Do(cmd.Context(), http.MethodPost, rpc.LocalLeave, rpc.LeaveRequest{Certain: true, DeleteAdminKeys: deleteKeys}, &left); err != nil {
				return fmt.Errorf("destroy cluster: %w", err)
			}
			a.printNote("Cluster %s is destroyed.", i.Name)
			fmt.Fprint(a.err, leavetext.Warning(left))
			return nil
		},
	}
	cmd.Flags().BoolVar(&yes, "yes-do-it", false, "confirm the destruction")
	cmd.Flags().BoolVar(&yes, "ya-rly", false, "same as --yes-do-it, as in Ganeti")
	cmd.Flags().BoolVar(&deleteKeys, leavetext.Option, false, leavetext.OptionHelp)
	return cmd
}
