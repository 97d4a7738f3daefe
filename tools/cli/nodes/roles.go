package nodes

import (
	"context"

	"github.com/spf13/cobra"

	"rolekey/masterd/rapi/wire"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// NewPromoteCommand returns the command "gnt-node promote".
func NewPromoteCommand(a *core.App) *cobra.Command {
	return newRoleCommand(a, true, &cobra.Command{
		Use:     "promote NODE...",
		Short:   "Promote regular nodes to master candidates",
		Example: "  gnt-node promote node2 node3",
	})
}

// NewDemoteCommand returns the command "gnt-node demote".
func NewDemoteCommand(a *core.App) *cobra.Command {
	return newRoleCommand(a, false, &cobra.Command{
		Use:     "demote NODE...",
		Short:   "Demote master candidates to regular nodes",
		Example: "  gnt-node demote --auto-promote node2",
	})
}

// newRoleCommand completes cmd as a command that promotes the given nodes if the argument candidate is
// true, and demotes them otherwise. The command runs a separate job for each node.
func newRoleCommand(a *core.App, candidate bool, cmd *cobra.Command) *cobra.Command {
	m := wire.NodeModify{MasterCandidate: &candidate}
	var s core.Submission

	cmd = a.AddJSONFlag(cmd)
	cmd.Args = core.AtLeastOne
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var noPromote []string
		if m.AutoPromote && len(args) > 1 {
			noPromote = args
		}
		return forEachNode(cmd.Context(), a, args, func(node string) error {
			return modifyNode(cmd.Context(), a, s, node, m, noPromote...)
		})
	}

	if !candidate {
		cmd.Flags().BoolVar(&m.AutoPromote, "auto-promote", false, "promote other nodes to keep the candidate pool full")
		s.AddRotateFlag(cmd)
	}
	s.AddFlags(cmd)
	return cmd
}

// forEachNode calls the given function for each node in turn. It continues after an error unless ctx is
// done, so that a refusal for one node does not keep the other nodes from changing their roles.
//
// With several nodes, it prints each error at once, and the returned error carries only an exit code.
// That is the code of the first failure. If there is no failure but a change is not yet fully in
// effect, the code is ExitPending.
func forEachNode(ctx context.Context, a *core.App, nodes []string, do func(node string) error) error {
	if len(nodes) == 1 {
		return do(nodes[0])
	}

	code := console.ExitOK
	for i, node := range nodes {
		err := do(node)
		if err == nil {
			continue
		}

		nodeCode := core.FindExitCode(err)
		if nodeCode != console.ExitPending { // for ExitPending, App.End has already printed the details
			a.PrintWarning("Node %s:", node)
			core.PrintError(a.Err, err)
		}

		hasEarlierFailure := code != console.ExitOK && code != console.ExitPending
		if !hasEarlierFailure {
			code = nodeCode
		}

		if ctx.Err() != nil {
			for _, skipped := range nodes[i+1:] {
				a.PrintWarning("Node %s: not changed, because the command was interrupted", skipped)
			}
			break
		}
	}

	if code == console.ExitOK {
		return nil
	}
	return &console.ExitError{Code: code}
}
