package clusterwide

import (
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// NewQueueCommand returns the command "gnt-cluster queue".
func NewQueueCommand(a *core.App) *cobra.Command {
	return a.AddJSONFlag(&cobra.Command{
		Use:       "queue drain|undrain|info",
		Short:     "Stop or resume accepting new jobs",
		Example:   "  gnt-cluster queue drain\n  gnt-cluster queue info",
		ValidArgs: []string{"drain", "undrain", "info"},
		Args:      core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch args[0] {
			case "drain", "undrain":
				return a.Client.Call(cmd.Context(), http.MethodPut, "/2/queue", wire.Queue{Drained: args[0] == "drain"}, nil)
			case "info":
			default:
				return console.UsageErrorf("Command '%s' is not valid.\nWant drain, undrain or info", args[0])
			}

			var q wire.Queue
			if err := a.Client.Get(cmd.Context(), "/2/queue", &q); err != nil {
				return err
			}

			if a.AsJSON {
				return a.PrintJSON(q)
			}

			word := "unset"
			if q.Drained {
				word = "set"
			}
			fmt.Fprintf(a.Out, "The drain flag is %s\n", word)
			return nil
		},
	})
}
