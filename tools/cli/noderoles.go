package cli

import (
	"context"

	"github.com/spf13/cobra"

	"rolekey/masterd/rapi/wire"
)

func (a *app) newPromoteCommand() *cobra.Command {
	return a.newRoleCommand(true, &cobra.Command{
		Use:   "promote NODE...",
		Short: "Make nodes master candidates",
		Long: `Makes nodes master candidates, one after the other. It is short for
gnt-node modify --master-candidate=yes NODE.`,
		Example: "  gnt-node promote node2 node3",
	})
}

func (a *app) newDemoteCommand() *cobra.Command {
	return a.newRoleCommand(false, &cobra.Command{
		Use:   "demote NODE...",
		Short: "Make master candidates regular nodes",
		Long: `Makes master candidates regular nodes, one after the other. All other nodes refuse their
keys from then on. It is short for gnt-node modify --master-candidate=no NODE.

If one node cannot be demoted, the others are still demoted.` + rotationHelp,
		Example: "  gnt-node demote --auto-promote node2",
	})
}

// newRoleCommand completes a command that gives nodes a role.
func (a *app) newRoleCommand(candidate bool, cmd *cobra.Command) *cobra.Command {
	m := wire.NodeModify{MasterCandidate: &candidate}
	var s submission
	cmd = a.addJSONFlag(cmd)
	cmd.Args = atLeastOne
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return a.forEachNode(cmd.Context(), args, func(node string) error { return a.modifyNode(cmd.Context(), s, node, m) })
	}
	if !candidate {
		cmd.Flags().BoolVar(&m.AutoPromote, "auto-promote", false, "promote other nodes to keep the candidate pool full")
		s.addRotateFlag(cmd)
	}
	s.addFlags(cmd)
	return cmd
}

// forEachNode calls do for every node. With several nodes it explains each error at once, and ends
// with the worst exit code: a refused change counts more than one that some nodes have not
// confirmed.
func (a *app) forEachNode(ctx context.Context, nodes []string, do func(node string) error) error {
	if len(nodes) == 1 {
		return do(nodes[0])
	}
	code := ExitOK
	for _, node := range nodes {
		err := do(node)
		if err == nil {
			continue
		}
		a.printWarning("Node %s:", node)
		printError(a.err, err)
		if code == ExitOK || code == ExitPending {
			code = findExitCode(err)
		}
		if ctx.Err() != nil {
			break
		}
	}
	if code == ExitOK {
		return nil
	}
	return &exitError{code, ""}
}
