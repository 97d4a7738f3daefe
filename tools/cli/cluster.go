package cli

import (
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
	"rolekey/tools/internal/output"
)

// Cluster makes the commands of gnt-cluster.
func Cluster(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "gnt-cluster",
		Short: "Manage the cluster as a whole",
		Example: `  gnt-cluster init cluster.example.org --recovery-recipient "$(cat root.pub)"
  gnt-cluster map
  gnt-cluster verify`,
	}
	cmd.AddCommand(
		a.newInitCommand(), a.newMapCommand(), a.newInfoCommand(), a.newVerifyCommand(), a.newGetMasterCommand(), a.newVersionCommand(),
		a.newModifyClusterCommand(), a.newQueueCommand(), a.newRenameClusterCommand(), a.newDestroyCommand(), a.newRedistConfCommand(),
		a.newFailoverCommand(), a.newMasterPingCommand(), a.newEvictCommand(),
		a.newRecoverCommand(), a.newRecoveryKeyCommand(), a.newBackupCommand(), a.newRestoreCommand(), a.newCommandCommand(), a.newCopyfileCommand(), a.newSSHCommand(),
	)
	cmd.AddCommand(a.newRAPIUserCommand(), a.newAdminCommand(), a.newSessionsCommand(), a.newSSHConfigCommand(), a.newRenewCommand(), a.newUnlockKeyCommand(), a.newUnlockCommand(), a.newRemainingCommand())
	cmd.AddCommand(a.newGrantsCommand(), a.newGrantValueCommand(secretValue), a.newGrantValueCommand(fileValue))
	cmd.AddCommand(a.newSuspendedCommand())
	cmd.AddCommand(a.newClusterTagCommands()...)
	return cmd
}

// formatSeconds formats a duration without zero parts at its end.
func formatSeconds(n uint32) string {
	s := (time.Duration(n) * time.Second).String()
	if n >= 60 {
		s = strings.TrimSuffix(s, "0s")
	}
	if n >= 3600 {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

func (a *app) newInfoCommand() *cobra.Command {
	return a.addJSONFlag(&cobra.Command{
		Use:     "info",
		Aliases: []string{"show"},
		Short:   "Show the cluster's settings",
		Example: "  gnt-cluster info\n  gnt-cluster info --json | jq .candidate_pool_size",
		Args:    exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var i wire.Info
			if err := a.client.Get(cmd.Context(), "/2/info", &i); err != nil {
				return err
			}
			if a.asJSON {
				return a.printJSON(i)
			}
			output.WriteItems(a.out, listInfoItems(i))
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
		{Key: "Master candidates", Value: toStrings(r.Candidates)},
		{Key: "Voters", Value: toStrings(r.Voters)},
		{Key: "Candidate map", Value: []output.Item{
			{Key: "version", Value: fmt.Sprintf("%d.%d", r.MapEpoch, r.MapVersion)},
			{Key: "hash", Value: r.MapHash.String()},
			describeSetting(settings.MapLease, &i),
			describeSetting(settings.MapPolicy, &i),
		}},
		{Key: "Cluster parameters", Value: append(describeParams(&i), []output.Item{
			{Key: "recovery keys", Value: r.RecoveryKeys},
			describeSetting(settings.Autolock, &i),
			{Key: "locked master candidates", Value: toStrings(r.Locked)},
			{Key: "feature level", Value: r.FeatureLevel},
			{Key: "feature level held by", Value: toStrings(r.LevelHeldBy)},
			{Key: "job queue drained", Value: yesNo(r.QueueDrained)},
		}...)},
	}, describeGanetiMode(r.Ganeti)...)
}

// orNone formats a setting that may be missing.
func orNone(v any) any {
	if v == nil || v == "" {
		return "none"
	}
	return v
}

func (a *app) newGetMasterCommand() *cobra.Command {
	return a.addJSONFlag(&cobra.Command{
		Use:     "getmaster",
		Short:   "Print the master's name, on any node",
		Example: "  ssh \"$(gnt-cluster getmaster)\"",
		Args:    exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if a.client.FollowsMaster() {
				return a.printMasterInOffice(cmd.Context())
			}
			if err := a.client.CheckRelease(cmd.Context()); err != nil {
				return err
			}
			s, err := a.client.FetchNodeStatus(cmd.Context())
			name := string(s.Master)
			if err != nil {
				name, err = a.readMasterFromDisk(err)
			}
			switch {
			case err != nil:
				return err
			case name == "" && s.State == "member":
				return errNoMaster
			case name == "":
				return apiclient.NoClusterError()
			}
			switch err = a.printMaster(name); {
			case err != nil || s.State != "member" || s.Fresh:
			case s.MasterdLocked:
				err = &exitError{ExitNoQuorum, fmt.Sprintf(oldMaster, fmt.Sprintf("this master candidate is locked; on your workstation: gnt-cluster unlock %s --identity FILE", s.Name))}
			default:
				err = &exitError{ExitNoQuorum, fmt.Sprintf(oldMaster, "ask another node")}
			}
			return err
		},
	})
}

// printMasterInOffice prints the name of the master that the client has reached.
func (a *app) printMasterInOffice(ctx context.Context) error {
	var i wire.Info
	if err := a.client.Get(ctx, "/2/info", &i); err != nil {
		return err
	}
	return a.printMaster(string(i.Master))
}

func (a *app) printMaster(name string) error {
	if a.asJSON {
		return a.printJSON(struct {
			Master string `json:"master"`
		}{name})
	}
	a.printData("%s", name)
	return nil
}

// oldMaster tells scripts, too, that the printed name may be wrong by now.
const oldMaster = "Not confirmed: this node has not heard from the cluster lately; another node may be the master by now\nhint: %s"

var errNoMaster = &exitError{ExitFailed, "This node does not know the current master"}

// readMasterFromDisk reads the master from the file that noded wrote for other programs,
// because noded does not answer.
func (a *app) readMasterFromDisk(cause error) (string, error) {
	text, err := os.ReadFile(a.client.Layout.SSConf("master_node"))
	switch {
	case err == nil && len(text) == 0:
		return "", errNoMaster
	case err == nil:
		return strings.TrimSpace(string(text)), nil
	case a.client.HasNoMap():
		return "", apiclient.NoClusterError()
	}
	return "", cause
}

func (a *app) newVersionCommand() *cobra.Command {
	return a.addJSONFlag(&cobra.Command{
		Use:   "version",
		Short: "Print the versions of software and formats",
		Args:  exactArgs(0),
		RunE: func(*cobra.Command, []string) error {
			v := struct {
				Software string `json:"software"`
				Map      string `json:"map_format"`
				RPC      string `json:"rpc"`
				RAPI     int    `json:"rapi"`
			}{buildinfo.Version(), formatMapType(candmap.MapType4), "v1", 2}
			if a.asJSON {
				return a.printJSON(v)
			}
			output.WriteItems(a.out, []output.Item{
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
