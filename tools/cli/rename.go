package cli

import (
	"errors"
	"net/http"

	"github.com/spf13/cobra"

	"rolekey/masterd/rapi/wire"
)

func (a *app) newRenameCommand() *cobra.Command {
	var s submission
	cmd := a.addJSONFlag(&cobra.Command{
		Use:   "rename NODE NEW-NAME",
		Short: "Give a node another name",
		Long: `Changes the name of a node in the candidate map, in the roster, and in SSH's files on
all nodes. The node renews its certificates by itself and needs no restart. Its UUID,
which identifies it, stays. Rolekey does not look up names: change DNS and the machine's
own host name yourself.`,
		Example: "  gnt-node rename node2.example.org web2.example.org",
		Args:    exactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			to, err := parseName(args[1])
			if err != nil {
				return err
			}
			id, state, ok, err := a.runJob(cmd.Context(), s, http.MethodPost, buildNodePath(args[0], "/rename"), wire.NodeRename{NewName: string(to)})
			if !ok {
				return err
			}
			out := modifyReport{Job: id, Node: args[0], Unreachable: state.unreachable}
			if out.Changes, err = state.decodeChanges(id); err != nil {
				return err
			}
			if a.asJSON {
				err = a.printJSON(out)
			} else if len(out.Changes) > 0 {
				a.printData("%s node %s to %s", s.chooseWording("Renamed", "Would rename"), args[0], to)
			}
			return errors.Join(err, a.reportUnreachable(out.Unreachable))
		},
	})
	s.addFlags(cmd)
	return cmd
}
