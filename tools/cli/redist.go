package cli

import (
	"net/http"

	"github.com/spf13/cobra"
)

func (a *app) newRedistConfCommand() *cobra.Command {
	var s submission
	var force bool
	cmd := a.addJSONFlag(&cobra.Command{
		Use:   "redist-conf",
		Short: "Send map and roster to all nodes again, and have them rewrite the files that depend on these",
		Long: `Sends the newest candidate map and roster to all nodes, also to those that have them
already. The nodes then write the files that depend on these again: ssconf files,
known_hosts and ssh's configuration. Nodes also do so by themselves, at every change and
once a minute. The command shows that all of them have done it.`,
		Example: "  gnt-cluster redist-conf",
		Args:    exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			path := "/2/redistribute-config"
			if force {
				path = appendQuery(path, "even-if-drained=1")
			}
			id, state, ok, err := a.runJob(cmd.Context(), s, http.MethodPut, path, nil)
			if !ok {
				return err
			}
			if a.asJSON {
				if err := a.printJSON(struct {
					Job int64 `json:"job"`
				}{id}); err != nil {
					return err
				}
			}
			return a.reportUnreachable(state.unreachable)
		},
	})
	s.addFlags(cmd)
	cmd.Flags().BoolVar(&force, "yes-do-it", false, "proceed even if the job queue is drained")
	return cmd
}
