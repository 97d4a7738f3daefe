package clusterwide

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/cluster/settings"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// NewInfoCommand returns the command "gnt-cluster info".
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
			if console.IsTerminal(a.Out) {
				items = simplifyInfoItems(items)
			}
			console.WriteItems(a.Out, items)
			return nil
		},
	})
}

func listInfoItems(i wire.Info) []console.Item {
	r := i.Rolekey
	return append([]console.Item{
		{Key: "Cluster name", Value: string(i.Name)},
		{Key: "Cluster UUID", Value: i.UUID.String()},
		{Key: "Creation time", Value: console.FormatTime(time.UnixMilli(int64(i.CTime * 1000)))},
		{Key: "Modification time", Value: console.FormatTime(time.UnixMilli(int64(i.MTime * 1000)))},
		{Key: "Master node", Value: string(i.Master)},
		{Key: "Nodes", Value: r.Nodes},
		{Key: "Master candidates", Value: core.ToStrings(r.Candidates)},
		{Key: "Voters", Value: core.ToStrings(r.Voters)},
		{Key: "Candidate map", Value: []console.Item{
			{Key: "version", Value: fmt.Sprintf("%d.%d", r.MapEpoch, r.MapVersion)},
			{Key: "hash", Value: r.MapHash.String()},
			DescribeSetting(settings.MapLease, &i),
			DescribeSetting(settings.MapPolicy, &i),
		}},
		{Key: "Cluster parameters", Value: append(describeParams(&i), []console.Item{
			{Key: "recovery keys", Value: r.RecoveryKeys},
			DescribeSetting(settings.Autolock, &i),
			{Key: "locked master candidates", Value: core.ToStrings(r.Locked)},
			{Key: "feature level", Value: r.FeatureLevel},
			{Key: "feature level held by", Value: core.ToStrings(r.LevelHeldBy)},
			{Key: "job queue drained", Value: console.Switch(r.QueueDrained)},
		}...)},
	}, describeGanetiMode(r.Ganeti)...)
}

// simplifyInfoItems adapts items for a terminal. It replaces the underscores in keys taken over from
// Ganeti with spaces, and puts each list of nodes on one line.
func simplifyInfoItems(items []console.Item) []console.Item {
	for i, item := range items {
		items[i].Key = strings.ReplaceAll(item.Key, "_", " ")
		switch v := item.Value.(type) {
		case []console.Item:
			items[i].Value = simplifyInfoItems(v)
		case []string:
			items[i].Value = cmp.Or(strings.Join(v, ", "), "none")
		}
	}
	return items
}

// describeGanetiMode returns the "Beside Ganeti" line of gnt-cluster info, or nil if the cluster does
// not run beside Ganeti.
func describeGanetiMode(mode cluster.GanetiMode) []console.Item {
	if mode == "" {
		return nil
	}
	return []console.Item{{Key: "Beside Ganeti", Value: string(mode)}}
}
