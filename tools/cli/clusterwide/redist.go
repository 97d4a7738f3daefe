package clusterwide

import (
	"net/http"

	"github.com/spf13/cobra"

	"rolekey/tools/cli/core"
	"rolekey/tools/cli/jobresult"
)

// NewRedistConfCommand returns the command "gnt-cluster redist-conf".
func NewRedistConfCommand(a *core.App) *cobra.Command {
	var s core.Submission
	var force bool

	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     "redist-conf",
		Short:   "Send the configuration to all nodes again",
		Example: "  gnt-cluster redist-conf",
		Args:    core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			path := "/2/redistribute-config"
			if force {
				path = core.AppendQuery(path, "even-if-drained=1")
			}
			return core.RunJob(cmd.Context(), a, s, http.MethodPut, path, nil, func(e *jobresult.Ending) error {
				e.JSON = core.DescribeClusterChange(e.Job)
				return nil
			})
		},
	})

	s.AddFlags(cmd)
	cmd.Flags().BoolVar(&force, "yes-do-it", false, "proceed even if the job queue is drained")
	return cmd
}
