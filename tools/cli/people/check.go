package people

import (
	"errors"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/masterd/roles"
	"rolekey/tools/cli/core"
)

func newAdminCheckCommand(a *core.App) *cobra.Command {
	return a.AddJSONFlag(&cobra.Command{
		Use:     "check FILE",
		Short:   "Check the form of a team file, without a cluster",
		Example: "  gnt-cluster admin check team.toml\n  git show :team.toml | gnt-cluster admin check -",
		Args:    core.ExactArgs(1),
		RunE:    func(_ *cobra.Command, args []string) error { return checkTeamFile(a, args[0]) },
	})
}

// checkedTeam is the JSON output of "admin check" for a well-formed team file.
type checkedTeam struct {
	People   int      `json:"people"`
	Warnings []string `json:"warnings"`
}

func checkTeamFile(a *core.App, path string) error {
	file, err := readTeamFile(a, path)
	if err != nil {
		return err
	}

	for _, warning := range file.Warnings {
		a.PrintWarning("Warning: %s", warning)
	}

	err = roles.CheckTeam(file.People, a.Now())
	if refusal, ok := errors.AsType[*roles.PrereqError](err); ok {
		return cluster.Errorf(cluster.CodeBadFormat, "%s", file.AddLines(refusal.Msg)).WithHint("%s", refusal.Hint)
	}

	if err == nil && a.AsJSON {
		return a.PrintJSON(checkedTeam{len(file.People), append([]string{}, file.Warnings...)})
	}
	if err == nil {
		a.PrintNote("The file is well-formed. It was not compared with a cluster.")
	}
	return err
}
