package command

import (
	"context"

	"github.com/spf13/cobra"

	"rolekey/tools/ganeti/release"
	"rolekey/tools/ganeti/rolesync"
)

func init() { subcommands = append(subcommands, (*app).newDismissCommand) }

func (a *app) newDismissCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "dismiss FINGERPRINT...",
		Short:   "Stop warning about a machine key that you want to keep",
		Example: "  rolekey ganeti dismiss SHA256:5Gm0P3yUWYk1bXzQ9sL7cJd2hNf8TaRvE4oKi6uBqwA",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return usageErrorf("Give the fingerprint of a key; rolekey ganeti status names it\nusage: %s", cmd.UseLine())
			}
			return a.runDismissal(cmd.Context(), args)
		},
	}
}

func (a *app) runDismissal(ctx context.Context, fingerprints []string) error {
	node, err := rolesync.OpenNode(a.layout)
	if err != nil {
		return err
	}
	if node.Self != node.Master {
		return release.NotMasterError(node.Master)
	}

	cfg, err := node.ReadConfig(ctx)
	if err != nil {
		return err
	}

	c := rolesync.Dial(cfg, node.Options, rolesync.AsSync)
	defer c.Close()

	u, err := newUpkeep(node, c)
	if err == nil {
		err = u.Dismiss(ctx, fingerprints)
	}
	if err == nil {
		a.printData("Dismissed. A node with such a key keeps its access after a demotion.")
	}
	return err
}
