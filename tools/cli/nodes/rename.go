package nodes

import (
	"net/http"

	"github.com/spf13/cobra"

	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/cli/jobresult"
)

// NewRenameCommand returns the command "gnt-node rename".
func NewRenameCommand(a *core.App) *cobra.Command {
	var s core.Submission
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     "rename NODE NEW-NAME",
		Short:   "Rename a node",
		Example: "  gnt-node rename node2.example.org web2.example.org",
		Args:    core.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			to, err := core.ParseName(args[1])
			if err != nil {
				return err
			}

			return core.RunJob(cmd.Context(), a, s, http.MethodPost, core.BuildNodePath(args[0], "/rename"),
				wire.NodeRename{NewName: string(to)}, func(e *jobresult.Ending) error {
					out, err := decodeNodeChange(e.Job, args[0])
					e.JSON = out
					if !a.AsJSON && len(out.Changes) > 0 {
						a.PrintData("%s node %s to %s", s.ChooseWording("Renamed", "Would rename"), args[0], to)
					}
					return err
				})
		},
	})

	s.AddFlags(cmd)
	return cmd
}
