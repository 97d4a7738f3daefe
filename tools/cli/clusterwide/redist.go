package clusterwide

import (
	"net/http"

	"github.com/spf13/cobra"

	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/cli/jobrun"
	"rolekey/tools/internal/jobend"
)

// NewRedistConfCommand returns the command "gnt-cluster redist-conf".
func NewRedistConfCommand(a *core.App) *cobra.Command {
	var s jobrun.Submission
	var force bool

	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     "redist-conf",
		Short:   "Send the configuration to all nodes again",
		Example: "  gnt-cluster redist-conf",
		Args:    core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			path := "/2/redistribute-config"
			if force {
				path = jobrun.AppendQuery(path, "even-if-drained=1")
			}
			return jobrun.RunJob(cmd.Context(), a, s, http.MethodPut, path, nil, func(e *jobend.Ending) error {
				e.JSON = jobrun.DescribeClusterChange(e.Job)
				return nil
			})
		},
	})

	s.AddFlags(cmd)
	cmd.Flags().BoolVar(&force, "yes-do-it", false, "proceed even if the job queue is drained")
	return cmd
}
