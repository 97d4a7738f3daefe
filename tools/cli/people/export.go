package people

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/internal/input/teamfile"
	"rolekey/internal/safetext"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/client"
	"rolekey/tools/console"
)

const teamPath = "/2/team"

func newAdminExportCommand(a *core.App) *cobra.Command {
	var asKeys bool
	var node string

	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "export",
		Short: "Print the administrators as a team file or authorized_keys",
		Example: `  gnt-cluster admin export >team.toml
  gnt-cluster admin export --authorized-keys --node node3 >node3.keys`,
		Args: core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch hasNode := cmd.Flags().Changed("node"); {
			case hasNode && !asKeys:
				return console.UsageErrorf("--node works only with --authorized-keys")
			case hasNode:
				return exportAuthorizedKeys(cmd.Context(), a, core.BuildNodePath(node, "/authorized-keys"))
			case asKeys:
				return exportAuthorizedKeys(cmd.Context(), a, "/2/authorized-keys")
			}
			return exportTeam(cmd.Context(), a)
		},
	})

	cmd.Flags().BoolVar(&asKeys, "authorized-keys", false, "print the valid SSH keys as lines for root's authorized_keys")
	cmd.Flags().StringVar(&node, "node", "", "with --authorized-keys: print the keys authorized on NODE, including those of people with a scope")
	return cmd
}

func exportTeam(ctx context.Context, a *core.App) error {
	var team wire.Team
	if err := a.Client.Get(ctx, teamPath, &team); err != nil {
		return err
	}
	if a.AsJSON {
		return a.PrintJSON(team)
	}
	if len(team.People) == 0 {
		a.PrintNote("The cluster has no administrators.")
	}
	_, err := fmt.Fprint(a.Out, teamfile.Format(team.People))
	return err
}

func exportAuthorizedKeys(ctx context.Context, a *core.App, path string) error {
	if err := client.CheckPath(path); err != nil {
		return err
	}

	var keys wire.AuthorizedKeys
	if err := a.Client.Get(ctx, path, &keys); err != nil {
		return err
	}

	for _, k := range keys.LeftOut {
		a.PrintWarning("%s", safetext.Line("Left out: "+k.Name+" "+k.Fingerprint+": "+k.Reason))
	}
	if len(keys.Lines) == 0 {
		a.PrintWarning("WARNING: There is no valid SSH key to export.")
	} else {
		a.PrintWarning("WARNING: Rolekey does not manage these lines. They outlast the removal of a person, until you delete them.")
	}

	if a.AsJSON {
		return a.PrintJSON(keys)
	}

	var text strings.Builder
	for _, line := range keys.Lines {
		text.WriteString(safetext.Line(line) + "\n")
	}
	_, err := fmt.Fprint(a.Out, text.String())
	return err
}
