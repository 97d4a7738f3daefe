package cli

import (
	"github.com/spf13/cobra"

	"rolekey/masterd/query"
	"rolekey/tools/cli/auditlog"
	"rolekey/tools/cli/clusterwide"
	"rolekey/tools/cli/core"
	"rolekey/tools/cli/jobs"
	"rolekey/tools/cli/keys"
	"rolekey/tools/cli/nodes"
	"rolekey/tools/cli/people"
	"rolekey/tools/cli/recovery"
	"rolekey/tools/cli/services"
	"rolekey/tools/cli/shell"
)

// Cluster builds the command tree of gnt-cluster.
func Cluster(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "gnt-cluster",
		Short: "Manage people, services, keys and cluster settings",
		Example: `  gnt-cluster init cluster.example.org --recovery-recipient alice.pub
  gnt-cluster admin add alice --ssh-key alice.pub
  gnt-cluster admin apply team.toml --via node1.example.org
  gnt-cluster admin remove bob
  gnt-cluster status`,
	}

	cmd.AddCommand(
		auditlog.NewCommand(&a.run),
		clusterwide.NewInitCommand(&a.run),
		clusterwide.NewMapCommand(&a.run),
		clusterwide.NewInfoCommand(&a.run),
		clusterwide.NewGetMasterCommand(&a.run),
		clusterwide.NewVersionCommand(&a.run),
		clusterwide.NewModifyClusterCommand(&a.run),
		clusterwide.NewQueueCommand(&a.run),
		clusterwide.NewRenameClusterCommand(&a.run),
		clusterwide.NewDestroyCommand(&a.run),
		clusterwide.NewRedistConfCommand(&a.run),
		clusterwide.NewStatusCommand(&a.run),
		clusterwide.NewVerifyCommand(&a.run),
		clusterwide.NewRemainingCommand(&a.run),
		keys.NewRenewCommand(&a.run),
		keys.NewUnlockKeyCommand(&a.run),
		keys.NewUnlockCommand(&a.run),
		people.NewRAPIUserCommand(&a.run),
		people.NewAdminCommand(&a.run),
		people.NewSessionsCommand(&a.run),
		people.NewSuspendedCommand(&a.run),
		recovery.NewFailoverCommand(&a.run),
		recovery.NewMasterPingCommand(&a.run),
		recovery.NewEvictCommand(&a.run),
		recovery.NewRecoverCommand(&a.run),
		recovery.NewRecoveryKeyCommand(&a.run),
		recovery.NewBackupCommand(&a.run),
		recovery.NewRestoreCommand(&a.run),
		services.NewGrantsCommand(&a.run),
		services.NewSecretCommand(&a.run),
		services.NewFileCommand(&a.run),
		shell.NewCommandCommand(&a.run),
		shell.NewCopyfileCommand(&a.run),
		shell.NewSSHCommand(&a.run),
		shell.NewSSHConfigCommand(&a.run),
	)
	cmd.AddCommand(nodes.NewClusterTagCommands(&a.run)...)
	return cmd
}

// Job builds the command tree of gnt-job.
func Job(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "gnt-job",
		Short:   "Show, follow and cancel jobs",
		Example: "  gnt-job list --running\n  gnt-job info 17 --json",
	}

	cmd.AddCommand(
		jobs.NewListJobsCommand(&a.run),
		jobs.NewJobInfoCommand(&a.run),
		jobs.NewWatchCommand(&a.run),
		jobs.NewWaitCommand(&a.run),
		jobs.NewCancelCommand(&a.run),
		jobs.NewArchiveCommand(&a.run),
		jobs.NewAutoarchiveCommand(&a.run),
		core.NewListFieldsCommand(&a.run, query.Jobs, "job"),
	)
	return cmd
}

// Node builds the command tree of gnt-node.
func Node(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "gnt-node",
		Short: "Manage nodes and their roles",
		Example: `  gnt-node add node2.example.org    # then paste the token on node2: noded join -
  gnt-node list
  gnt-node promote node2`,
	}

	cmd.AddCommand(
		core.NewListFieldsCommand(&a.run, query.Nodes, "node"),
		nodes.NewAddCommand(&a.run),
		nodes.NewListNodesCommand(&a.run),
		nodes.NewNodeInfoCommand(&a.run),
		nodes.NewModifyCommand(&a.run),
		nodes.NewPromoteCommand(&a.run),
		nodes.NewDemoteCommand(&a.run),
		nodes.NewRemoveCommand(&a.run),
		nodes.NewTokensCommand(&a.run),
		nodes.NewRenameCommand(&a.run),
		nodes.NewAcceptHostKeysCommand(&a.run),
	)
	cmd.AddCommand(nodes.NewNodeTagCommands(&a.run)...)
	return cmd
}
