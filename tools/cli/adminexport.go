package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"rolekey/internal/teamfile"
	"rolekey/masterd/rapi/wire"
)

const teamPath = "/2/team"

func (a *app) newAdminExportCommand() *cobra.Command {
	return a.addJSONFlag(&cobra.Command{
		Use:   "export",
		Short: "Print all administrators as a file for admin apply",
		Long: `Prints the list of administrators as a file. Applying that file changes nothing.
A person who has only a certificate for the remote API gets an empty table.`,
		Example: `  gnt-cluster admin export >team.toml`,
		Args:    exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var team wire.Team
			if err := a.client.Get(cmd.Context(), teamPath, &team); err != nil {
				return explainUnknownPath(err, "admin export")
			}
			if a.asJSON {
				return a.printJSON(team)
			}
			if len(team.People) == 0 {
				a.printNote("The cluster has no administrators.")
			}
			_, err := fmt.Fprint(a.out, teamfile.Format(team.People))
			return err
		},
	})
}
