package nodes

import (
	"errors"
	"net/http"

	"github.com/spf13/cobra"

	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/cli/flagvalue"
	"rolekey/tools/internal/cli/jobrun"
)

// NewRenameCommand returns the command rename.
func NewRenameCommand(a *core.App) *cobra.Command {
	var s jobrun.Submission
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "rename NODE NEW-NAME",
		Short: "Give a node another name",
		Long: `Changes the name of a node in the candidate map, in the roster, and in SSH's files on
all nodes. The node renews its certificates by itself and needs no restart. Its UUID,
which identifies it, stays. Rolekey does not look up names: change DNS and the machine's
own host name yourself.`,
		Example: "  gnt-node rename node2.example.org web2.example.org",
		Args:    core.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			to, err := flagvalue.ParseName(args[1])
			if err != nil {
				return err
			}
			id, state, ok, err := jobrun.RunJob(cmd.Context(), a, s, http.MethodPost, core.BuildNodePath(args[0], "/rename"), wire.NodeRename{NewName: string(to)})
			if !ok {
				return err
			}
			out := ModifyReport{Job: id, Node: args[0], Unreachable: state.Unreachable}
			if out.Changes, err = state.DecodeChanges(id); err != nil {
				return err
			}
			if a.AsJSON {
				err = a.PrintJSON(out)
			} else if len(out.Changes) > 0 {
				a.PrintData("%s node %s to %s", s.ChooseWording("Renamed", "Would rename"), args[0], to)
			}
			return errors.Join(err, jobrun.ReportUnreachable(a, out.Unreachable))
		},
	})
	s.AddFlags(cmd)
	return cmd
}
