package cli

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"rolekey/internal/buildinfo"
	"rolekey/masterd/rapi/wire"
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
		a.initCommand(), a.mapCommand(), a.infoCommand(), a.verifyCommand(), a.getMasterCommand(), a.versionCommand(),
		a.modifyClusterCommand(), a.queueCommand(), a.renameClusterCommand(), a.destroyCommand(), a.redistConfCommand(),
		a.failoverCommand(), a.masterPingCommand(), a.evictCommand(),
		a.recoverCommand(), a.recoveryKeyCommand(), a.backupCommand(), a.restoreCommand(), a.commandCommand(), a.copyfileCommand(), a.sshCommand(),
	)
	cmd.AddCommand(a.rapiUserCommand(), a.adminCommand(), a.sshConfigCommand(), a.renewCommand(), a.unlockKeyCommand(), a.unlockCommand())
	cmd.AddCommand(a.grantsCommand(), a.grantValueCommand(secretValue), a.grantValueCommand(fileValue))
	cmd.AddCommand(a.clusterTagCommands()...)
	return cmd
}

// seconds formats a duration without zero parts at its end.
func seconds(n uint32) string {
	s := (time.Duration(n) * time.Second).String()
	if n >= 60 {
		s = strings.TrimSuffix(s, "0s")
	}
	if n >= 3600 {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

func (a *app) infoCommand() *cobra.Command {
	return a.jsonFlag(&cobra.Command{
		Use:     "info",
		Aliases: []string{"show"},
		Short:   "Show the cluster's settings",
		Example: "  gnt-cluster info\n  gnt-cluster info --json | jq .candidate_pool_size",
		Args:    exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var i wire.Info
			if err := a.client.get(cmd.Context(), "/2/info", &i); err != nil {
				return err
			}
			if a.asJSON {
				return a.printJSON(i)
			}
			printItems(a.out, infoItems(i), "")
			return nil
		},
	})
}

func infoItems(i wire.Info) []item {
	r := i.Rolekey
	return []item{
		{"Cluster name", string(i.Name)},
		{"Cluster UUID", i.UUID.String()},
		{"Creation time", when(time.UnixMilli(int64(i.CTime * 1000)))},
		{"Modification time", when(time.UnixMilli(int64(i.MTime * 1000)))},
		{"Master node", string(i.Master)},
		{"Nodes", r.Nodes},
		{"Master candidates", toStrings(r.Candidates)},
		{"Voters", toStrings(r.Voters)},
		{"Candidate map", []item{
			{"version", fmt.Sprintf("%d.%d", r.MapEpoch, r.MapVersion)},
			{"hash", r.MapHash.String()},
			{"lease", seconds(r.LeaseSeconds)},
			{"policy when stale", string(r.Policy)},
		}},
		{"Cluster parameters", []item{
			{"candidate pool size", i.PoolSize},
			{"master netdev", orNone(i.MasterNetdev)},
			{"master ip", orNone(r.MasterIP)},
			{"modify ssh setup", yesNo(i.ModifySSHSetup)},
			{"ssh_key_type", i.SSHKeyType},
			{"ssh_key_bits", i.SSHKeyBits},
			{"ssh key mode", r.SSHKeyMode},
			{"ssh key storage", r.SSHKeyStorage},
			{"failover by", string(r.FailoverBy)},
			{"ssh reach", string(r.SSHReach)},
			{"ssh authorize", r.SSHAuthorize},
			{"ssh lease", seconds(r.SSHLeaseSeconds)},
			{"people lease", span(time.Duration(r.PeopleLease) * time.Second)},
			{"rapi may promote", yesNo(r.RAPIMayPromote)},
			{"master capability rapi modifiable", yesNo(r.RAPIMayCapable)},
			{"recovery keys", r.RecoveryKeys},
			{"autolock", yesNo(r.Autolock)},
			{"locked master candidates", toStrings(r.Locked)},
			{"feature level", r.FeatureLevel},
			{"feature level held by", toStrings(r.LevelHeldBy)},
			{"job queue drained", yesNo(r.QueueDrained)},
		}},
	}
}

// orNone formats a setting that may be missing.
func orNone(v any) any {
	if v == nil || v == "" {
		return "none"
	}
	return v
}

func (a *app) getMasterCommand() *cobra.Command {
	return a.jsonFlag(&cobra.Command{
		Use:     "getmaster",
		Short:   "Print the master's name, on any node",
		Example: "  ssh \"$(gnt-cluster getmaster)\"",
		Args:    exactArgs(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := a.client.needsUpgrade(cmd.Context()); err != nil {
				return err
			}
			s, err := a.client.nodeStatus(cmd.Context())
			name := string(s.Master)
			if err != nil {
				name, err = a.masterOnDisk(err)
			}
			switch {
			case err != nil:
				return err
			case name == "" && s.State == "member":
				return errNoMaster
			case name == "":
				return noCluster()
			case a.asJSON:
				err = a.printJSON(struct {
					Master string `json:"master"`
				}{name})
			default:
				a.say("%s", name)
			}
			switch {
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

// oldMaster tells scripts, too, that the printed name may be wrong by now.
const oldMaster = "Not confirmed: this node has not heard from the cluster lately; another node may be the master by now\nhint: %s"

var errNoMaster = &exitError{ExitFailed, "This node does not know the current master"}

// masterOnDisk reads the master from the file that noded wrote for other programs,
// because noded does not answer.
func (a *app) masterOnDisk(cause error) (string, error) {
	text, err := os.ReadFile(a.client.at.SSConf("master_node"))
	switch {
	case err == nil && len(text) == 0:
		return "", errNoMaster
	case err == nil:
		return strings.TrimSpace(string(text)), nil
	case a.client.hasNoMap():
		return "", noCluster()
	}
	return "", cause
}

func (a *app) versionCommand() *cobra.Command {
	return a.jsonFlag(&cobra.Command{
		Use:   "version",
		Short: "Print the versions of software and formats",
		Args:  exactArgs(0),
		RunE: func(*cobra.Command, []string) error {
			v := struct {
				Software string `json:"software"`
				Map      string `json:"map_format"`
				RPC      string `json:"rpc"`
				RAPI     int    `json:"rapi"`
			}{buildinfo.Version(), "v2", "v1", 2}
			if a.asJSON {
				return a.printJSON(v)
			}
			printItems(a.out, []item{
				{"Software version", v.Software},
				{"Internode protocol", v.RPC},
				{"Candidate map format", v.Map},
				{"RAPI version", v.RAPI},
			}, "")
			return nil
		},
	})
}
