package clusterwide

import (
	"strings"

	"github.com/spf13/cobra"

	"rolekey/candmap"
	"rolekey/internal/buildinfo"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// NewVersionCommand returns the command "gnt-cluster version".
func NewVersionCommand(a *core.App) *cobra.Command {
	return a.AddJSONFlag(&cobra.Command{
		Use:   "version",
		Short: "Print the versions of software and formats",
		Args:  core.ExactArgs(0),
		RunE: func(*cobra.Command, []string) error {
			a.WarnOfUnusedConnection("these are the versions of this program; gnt-cluster info shows the cluster's")

			v := struct {
				Software string `json:"software"`
				Map      string `json:"map_format"`
				RPC      string `json:"rpc"`
				RAPI     int    `json:"rapi"`
			}{buildinfo.Version(), formatMapType(candmap.MapType4), "v1", 2}

			if a.AsJSON {
				return a.PrintJSON(v)
			}

			console.WriteItems(a.Out, []console.Item{
				{Key: "Software version", Value: v.Software},
				{Key: "Internode protocol", Value: v.RPC},
				{Key: "Candidate map format", Value: v.Map},
				{Key: "RAPI version", Value: v.RAPI},
			})
			return nil
		},
	})
}

// formatMapType extracts the format version, such as "v1", from the payload type of a candidate map.
func formatMapType(payloadType string) string {
	return strings.TrimSuffix(strings.TrimPrefix(payloadType, "application/vnd.rolekey.map."), "+json")
}
