package clusterwide

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rolekey/candmap"
	"rolekey/internal/buildinfo"
	"rolekey/internal/settings"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/apiclient"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/output"
)

// NewInfoCommand returns the command info.
func NewInfoCommand(a *core.App) *cobra.Command {
	return a.AddJSONFlag(&cobra.Command{
		Use:     "info",
		Aliases: []string{"show"},
		Short:   "Show the cluster's settings",
		Example: "  gnt-cluster info\n  gnt-cluster info --json | jq .candidate_pool_size",
		Args:    core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var i wire.Info
			if err := a.Client.Get(cmd.Context(), "/2/info", &i); err != nil {
				return err
			}
			if a.AsJSON {
				return a.PrintJSON(i)
			}
			items := listInfoItems(i)
			if output.IsTerminal(a.Out) {
				items = simplifyInfoItems(items)
			}
			output.WriteItems(a.Out, items)
			return nil
		},
	})
}

func listInfoItems(i wire.Info) []output.Item {
	r := i.Rolekey
	return append([]output.Item{
		{Key: "Cluster name", Value: string(i.Name)},
		{Key: "Cluster UUID", Value: i.UUID.String()},
		{Key: "Creation time", Value: output.FormatTime(time.UnixMilli(int64(i.CTime * 1000)))},
		{Key: "Modification time", Value: output.FormatTime(time.UnixMilli(int64(i.MTime * 1000)))},
		{Key: "Master node", Value: string(i.Master)},
		{Key: "Nodes", Value: r.Nodes},
		{Key: "Master candidates", Value: core.ToStrings(r.Candidates)},
		{Key: "Voters", Value: core.ToStrings(r.Voters)},
		{Key: "Candidate map", Value: []output.Item{
			{Key: "version", Value: fmt.Sprintf("%d.%d", r.MapEpoch, r.MapVersion)},
			{Key: "hash", Value: r.MapHash.String()},
			DescribeSetting(settings.MapLease, &i),
			DescribeSetting(settings.MapPolicy, &i),
		}},
		{Key: "Cluster parameters", Value: append(describeParams(&i), []output.Item{
			{Key: "recovery keys", Value: r.RecoveryKeys},
			DescribeSetting(settings.Autolock, &i),
			{Key: "locked master candidates", Value: core.ToStrings(r.Locked)},
			{Key: "feature level", Value: r.FeatureLevel},
			{Key: "feature level held by", Value: core.ToStrings(r.LevelHeldBy)},
			{Key: "job queue drained", Value: output.Switch(r.QueueDrained)},
		}...)},
	}, describeGanetiMode(r.Ganeti)...)
}

// simplifyInfoItems spells Ganeti's keys like the others, and puts each list of nodes on one line.
func simplifyInfoItems(items []output.Item) []output.Item {
	for i, item := range items {
		items[i].Key = strings.ReplaceAll(item.Key, "_", " ")
		switch v := item.Value.(type) {
		case []output.Item:
			items[i].Value = simplifyInfoItems(v)
		case []string:
			items[i].Value = cmp.Or(strings.Join(v, ", "), "none")
		}
	}
	return items
}

// NewGetMasterCommand returns the command getmaster.
func NewGetMasterCommand(a *core.App) *cobra.Command {
	return a.AddJSONFlag(&cobra.Command{
		Use:     "getmaster",
		Short:   "Print the master's name, on any node",
		Example: "  ssh \"$(gnt-cluster getmaster)\"",
		Args:    core.ExactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if a.Client.FollowsMaster() {
				return printMasterInOffice(cmd.Context(), a)
			}
			if err := a.Client.CheckRelease(cmd.Context()); err != nil {
				return err
			}
			s, err := a.Client.FetchNodeStatus(cmd.Context())
			name := string(s.Master)
			if err != nil {
				name, err = readMasterFromDisk(a, err)
			}
			switch {
			case err != nil:
				return err
			case name == "" && s.State == "member":
				return errNoMaster
			case name == "":
				return apiclient.NoClusterError()
			}
			switch err = printMaster(a, name); {
			case err != nil || s.State != "member" || s.Fresh:
			case s.MasterdLocked:
				err = &core.ExitError{Code: core.ExitNoQuorum, Text: fmt.Sprintf(oldMaster, fmt.Sprintf("this master candidate is locked; on your workstation: gnt-cluster unlock %s --identity FILE", s.Name))}
			default:
				err = &core.ExitError{Code: core.ExitNoQuorum, Text: fmt.Sprintf(oldMaster, "ask another node")}
			}
			return err
		},
	})
}

// printMasterInOffice prints the name of the master that the client has reached.
func printMasterInOffice(ctx context.Context, a *core.App) error {
	var i wire.Info
	if err := a.Client.Get(ctx, "/2/info", &i); err != nil {
		return err
	}
	return printMaster(a, string(i.Master))
}

func printMaster(a *core.App, name string) error {
	if a.AsJSON {
		return a.PrintJSON(struct {
			Master string `json:"master"`
		}{name})
	}
	a.PrintData("%s", name)
	return nil
}

// oldMaster tells scripts, too, that the printed name may be wrong by now.
const oldMaster = "Not confirmed: this node has not heard from the cluster lately; another node may be the master by now\nhint: %s"

var errNoMaster = &core.ExitError{Code: core.ExitFailed, Text: "This node does not know the current master"}

// readMasterFromDisk reads the master from the file that noded wrote for other programs,
// because noded does not answer.
func readMasterFromDisk(a *core.App, cause error) (string, error) {
	text, err := os.ReadFile(a.Client.Layout.SSConf("master_node"))
	switch {
	case err == nil && len(text) == 0:
		return "", errNoMaster
	case err == nil:
		return strings.TrimSpace(string(text)), nil
	case a.Client.HasNoMap():
		return "", apiclient.NoClusterError()
	}
	return "", cause
}

// NewVersionCommand returns the command version.
func NewVersionCommand(a *core.App) *cobra.Command {
	return a.AddJSONFlag(&cobra.Command{
		Use:   "version",
		Short: "Print the versions of software and formats",
		Args:  core.ExactArgs(0),
		RunE: func(*cobra.Command, []string) error {
			v := struct {
				Software string `json:"software"`
				Map      string `json:"map_format"`
				RPC      string `json:"rpc"`
				RAPI     int    `json:"rapi"`
			}{buildinfo.Version(), formatMapType(candmap.MapType4), "v1", 2}
			if a.AsJSON {
				return a.PrintJSON(v)
			}
			output.WriteItems(a.Out, []output.Item{
				{Key: "Software version", Value: v.Software},
				{Key: "Internode protocol", Value: v.RPC},
				{Key: "Candidate map format", Value: v.Map},
				{Key: "RAPI version", Value: v.RAPI},
			})
			return nil
		},
	})
}

// formatMapType returns the version in the payloadType of a map, such as v1.
func formatMapType(payloadType string) string {
	return strings.TrimSuffix(strings.TrimPrefix(payloadType, "application/vnd.rolekey.map."), "+json")
}
