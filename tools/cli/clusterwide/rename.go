package clusterwide

import (
	"fmt"

	"github.com/spf13/cobra"

	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/help"
)

// NewRenameClusterCommand returns the command "gnt-cluster rename".
func NewRenameClusterCommand(a *core.App) *cobra.Command {
	var s core.Submission
	var force bool

	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     "rename NAME",
		Short:   "Change the cluster's name",
		Example: "  gnt-cluster rename cluster2.example.org",
		Args:    core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			name, err := core.ParseName(args[0])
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
