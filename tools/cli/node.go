package cli

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"rolekey/internal/remaining"
	"rolekey/masterd/opcode"
	"rolekey/masterd/query"
	"rolekey/masterd/rapi/wire"
)

// Node makes the commands of gnt-node.
func Node(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "gnt-node",
		Short: "Manage nodes and their roles",
		Example: `  gnt-node add node2.example.org    # then paste the string on node2: noded join -
  gnt-node list
  gnt-node modify --master-candidate=yes node2`,
	}
	cmd.AddCommand(
		a.newAddCommand(), a.newListNodesCommand(), newListFieldsCommand(a, query.Nodes, "node"), a.newNodeInfoCommand(), a.newModifyCommand(), a.newPromoteCommand(), a.newDemoteCommand(), a.newRemoveCommand(), a.newTokensCommand(),
	)
	cmd.AddCommand(a.newRenameCommand(), a.newAcceptHostKeysCommand())
	cmd.AddCommand(a.newNodeTagCommands()...)
	return cmd
}

// fetchNodes returns all nodes, or those that are named.
func (a *app) fetchNodes(ctx context.Context, refs []string) ([]wire.Node, error) {
	list := []wire.Node{}
	if len(refs) == 0 {
		return list, a.client.Get(ctx, "/2/nodes?bulk=1", &list)
	}
	for _, ref := range refs {
		var n wire.Node
		if err := a.client.Get(ctx, buildNodePath(ref, ""), &n); err != nil {
			return nil, unknownNode(err, ref)
		}
		list = append(list, n)
	}
	return list, nil
}

func (a *app) newModifyCommand() *cobra.Command {
	var m wire.NodeModify
	var at addressOptions
	var s submission
	cmd := a.addJSONFlag(&cobra.Command{
		Use:   "modify NODE",
		Short: "Change a node's role, capabilities or addresses",
		Long: `Changes flags or addresses of a node, and waits until all nodes that answer have the new
candidate map. Exit code 3 means that the change is committed, but some nodes have not
confirmed it. The command names these nodes, and the times at which their trust in the
old map expires. If a role is taken away, it also names the offline nodes that
may still accept its keys; these do not change the exit code.

A new address is accepted only if the node answers there. To move a node, give its
machine the new address beside the old one, name both here, and later the new one alone.

A node can be in a scope only after root on the master has given --master-capable=no, even
if the flag is no already. Only root there can undo that for a node that was in a scope.` + rotationHelp,
		Example: `  gnt-node modify --master-candidate=yes node2
  gnt-node modify -O yes --auto-promote node2
  gnt-node modify --address 192.0.2.12 --address 198.51.100.2 node2`,
		Args: exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := at.fillRequest(&m); err != nil {
				return err
			}
			if m.MasterCandidate == nil && m.Drained == nil && m.Offline == nil && m.MasterCapable == nil && m.VMCapable == nil && !m.Moves() {
				return usageErrorf("Please give at least one of the parameters.")
			}
			if err := a.confirmUnmarking(cmd.Context(), s, args[0], &m); err != nil {
				return err
			}
			return a.modifyNode(cmd.Context(), s, args[0], m)
		},
	})
	f := cmd.Flags()
	f.VarP(switchValue{&m.MasterCandidate}, "master-candidate", "C", "make the node a master candidate, or a regular node")
	f.VarP(switchValue{&m.Drained}, "drained", "D", "set or unset the drained flag")
	f.VarP(switchValue{&m.Offline}, "offline", "O", "set or unset the offline flag")
	f.Var(switchValue{&m.MasterCapable}, "master-capable", "whether the node may become a master candidate")
	f.Var(switchValue{&m.VMCapable}, "vm-capable", "whether the node may host instances")
	f.BoolVar(&m.AutoPromote, "auto-promote", false, "promote other nodes to keep the candidate pool full")
	at.addFlags(f, "the node's addresses, instead of those it has; the first is the primary one (repeatable)")
	f.BoolVarP(&m.Force, "force", "f", false, "accept new addresses although the node does not answer there; do not ask before a node that was in a scope becomes master capable")
	s.addFlags(cmd)
	s.addRotateFlag(cmd)
	return cmd
}

// modifyReport is the JSON of gnt-node modify.
type modifyReport struct {
	Job         int64              `json:"job"`
	Node        string             `json:"node"`
	Changes     [][2]string        `json:"changes"` // flag, and True or False
	Unreachable []wire.Unreachable `json:"unreachable"`
}

// roleChanged is the JSON of a command that may take a role away, or remove a node.
type roleChanged struct {
	modifyReport
	Remaining  remaining.List `json:"remaining"`
	Incomplete []string       `json:"incomplete,omitempty"` // other nodes on which a part of the change is not done
	lastKeys
}

func (a *app) modifyNode(ctx context.Context, s submission, node string, m wire.NodeModify) error {
	id, state, ok, err := a.changeNode(ctx, s, http.MethodPost, buildNodePath(node, "/modify"), m)
	if !ok {
		return err
	}
	out := modifyReport{Job: id, Node: node, Unreachable: state.unreachable}
	if out.Changes, err = state.decodeChanges(id); err != nil {
		return err
	}
	out.Changes = slices.DeleteFunc(out.Changes, func(c [2]string) bool { return c[0] == opcode.ResultIncomplete })
	if a.asJSON {
		return errors.Join(a.printJSON(roleChanged{modifyReport: out, Remaining: state.remaining, Incomplete: state.listIncomplete()}), a.reportPending(state))
	}
	if len(out.Changes) > 0 {
		a.printData("%s node %s", s.chooseWording("Modified", "Would modify"), node)
	}
	for _, c := range out.Changes {
		a.printData(" - %-5s -> %s", c[0], c[1])
	}
	return a.reportPending(state)
}

func (a *app) newRemoveCommand() *cobra.Command {
	var s submission
	var force bool
	cmd := a.addJSONFlag(&cobra.Command{
		Use:   "remove NODE",
		Short: "Remove a node from the cluster",
		Long: `Removes a node: all other nodes refuse it from then on. The node itself may be down. The
command says which keys its machine still accepts, and until when. There,
noded leave --yes  deletes what is left of the cluster; with --delete-admin-keys, also
the keys of administrators.

People who log in from the node (--from node:NAME) lose that place, and the exit code is 3
while their access remains. If no administrator could log in to the master afterwards, the
command needs --yes-do-it. gnt-node modify --offline=yes revokes the node's keys without that.` + rotationHelp,
		Example: "  gnt-node remove node4 && ssh node4 noded leave --yes",
		Args:    exactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			path := buildNodePath(args[0], "")
			if force {
				path = appendQuery(path, "force=1")
			}
			id, state, ok, err := a.changeNode(cmd.Context(), s, http.MethodDelete, path, nil)
			if !ok {
				return err
			}
			if a.asJSON {
				err = a.printJSON(roleChanged{modifyReport{id, args[0], [][2]string{}, state.unreachable}, state.remaining, state.listIncomplete(), decodeLastKeys(state)})
			} else if !s.dryRun {
				a.printNote("Node %s is removed. If its machine still runs, run there:  noded leave --yes", args[0])
			}
			return errors.Join(err, a.reportPending(state))
		},
	})
	cmd.Flags().BoolVar(&force, "yes-do-it", false, "proceed even if no administrator can log in to the master afterwards")
	s.addFlags(cmd)
	s.addRotateFlag(cmd)
	return cmd
}
