package nodes

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/internal/remaining"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/cli/flagvalue"
	"rolekey/tools/internal/cli/jobrun"
	"rolekey/tools/internal/jobend"
)

// NewModifyCommand returns the command modify.
func NewModifyCommand(a *core.App) *cobra.Command {
	var m wire.NodeModify
	var at addressOptions
	var s jobrun.Submission
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:   "modify NODE",
		Short: "Change a node's role, capabilities or addresses",
		Example: `  gnt-node modify --master-candidate=yes node2
  gnt-node modify --offline=yes --auto-promote node2
  gnt-node modify --address 192.0.2.12 --address 198.51.100.2 node2`,
		Args: core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := at.fillRequest(&m); err != nil {
				return err
			}
			if m.MasterCandidate == nil && m.Drained == nil && m.Offline == nil && m.MasterCapable == nil && m.VMCapable == nil && !m.Moves() {
				return core.UsageErrorf("Please give at least one of the parameters.")
			}
			if err := confirmUnmarking(cmd.Context(), a, s, args[0], &m); err != nil {
				return err
			}
			return modifyNode(cmd.Context(), a, s, args[0], m)
		},
	})
	f := cmd.Flags()
	f.VarP(flagvalue.Switch{To: &m.MasterCandidate}, "master-candidate", "C", "make the node a master candidate, or a regular node")
	f.VarP(flagvalue.Switch{To: &m.Drained}, "drained", "D", "set or unset the drained flag")
	f.VarP(flagvalue.Switch{To: &m.Offline}, "offline", "O", "set or unset the offline flag")
	f.Var(flagvalue.Switch{To: &m.MasterCapable}, "master-capable", "whether the node may become a master candidate")
	f.Var(flagvalue.Switch{To: &m.VMCapable}, "vm-capable", "whether the node may host virtual machines (a flag for Ganeti's tools)")
	f.BoolVar(&m.AutoPromote, "auto-promote", false, "promote other nodes to keep the candidate pool full")
	at.addFlags(f, "replace the node's addresses; the first is the primary one (repeatable)")
	f.BoolVarP(&m.Force, "force", "f", false, "accept new addresses although the node does not answer there; do not ask before a node that was in a scope becomes master capable")
	s.AddFlags(cmd)
	s.AddRotateFlag(cmd)
	return cmd
}

// ModifyReport is the JSON of gnt-node modify.
type ModifyReport struct {
	Job         int64              `json:"job"`
	Node        string             `json:"node"`
	Changes     [][2]string        `json:"changes"` // flag, and True or False
	Unreachable []wire.Unreachable `json:"unreachable"`
}

// roleChanged is the JSON of a command that may take a role away, or remove a node.
type roleChanged struct {
	ModifyReport
	Remaining  remaining.List `json:"remaining"`
	Incomplete []string       `json:"incomplete,omitempty"` // other nodes on which a part of the change is not done
	jobrun.LastKeys
}

func decodeNodeChange(job jobend.Job, node string) (ModifyReport, error) {
	changes, err := job.DecodeChanges()
	changes = slices.DeleteFunc(changes, func(c [2]string) bool { return c[0] == opcode.ResultIncomplete })
	return ModifyReport{job.ID, node, changes, job.Unreachable}, err
}

func modifyNode(ctx context.Context, a *core.App, s jobrun.Submission, node string, m wire.NodeModify) error {
	err := jobrun.ChangeNode(ctx, a, s, http.MethodPost, core.BuildNodePath(node, "/modify"), m, func(e *jobend.Ending) error {
		out, err := decodeNodeChange(e.Job, node)
		e.JSON = roleChanged{ModifyReport: out, Remaining: e.Job.Remaining, Incomplete: e.Job.ListIncomplete()}
		shortenSummary(a, e, node)
		switch {
		case a.AsJSON || err != nil:
			return err
		case len(out.Changes) == 0:
			a.PrintNote("%s", describeUnchanged(e.Job, node, m))
			return nil
		case wantsSentence(a) && !s.DryRun && describeRoleChange(ctx, a, e, node, out.Changes):
			return nil
		}
		a.PrintData("%s node %s", s.ChooseWording("Modified", "Would modify"), node)
		for _, c := range out.Changes {
			a.PrintData(" - %-5s -> %s", c[0], c[1])
		}
		return nil
	})
	if refusal, ok := errors.AsType[*core.PrereqError](err); ok && refusal.Hint == "" && demotesMaster(ctx, a, node, m) {
		refusal.Hint = "move the master role to another candidate first: gnt-cluster master-failover --to NODE"
	}
	return a.SuggestNodes(ctx, err, node)
}

func demotesMaster(ctx context.Context, a *core.App, node string, m wire.NodeModify) bool {
	var n wire.Node
	demotes := m.MasterCandidate != nil && !*m.MasterCandidate || m.Offline != nil && *m.Offline || m.Drained != nil && *m.Drained
	return demotes && a.Client.Get(ctx, core.BuildNodePath(node, ""), &n) == nil && n.RoleName == cluster.RoleMaster
}

// NewRemoveCommand returns the command remove.
func NewRemoveCommand(a *core.App) *cobra.Command {
	var s jobrun.Submission
	var force bool
	cmd := a.AddJSONFlag(&cobra.Command{
		Use:     "remove NODE",
		Short:   "Remove a node from the cluster",
		Example: "  gnt-node remove node4 && ssh node4 noded leave --yes",
		Args:    core.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			path := core.BuildNodePath(args[0], "")
			if force {
				path = jobrun.AppendQuery(path, "force=1")
			}
			err := jobrun.ChangeNode(cmd.Context(), a, s, http.MethodDelete, path, nil, func(e *jobend.Ending) error {
				job := e.Job
				e.JSON = roleChanged{ModifyReport{job.ID, args[0], [][2]string{}, job.Unreachable}, job.Remaining, job.ListIncomplete(), jobrun.DecodeLastKeys(job)}
				if !s.DryRun {
					describeRemoval(cmd.Context(), a, e, args[0])
				}
				return nil
			})
			return a.SuggestNodes(cmd.Context(), err, args[0])
		},
	})
	cmd.Flags().BoolVar(&force, "yes-do-it", false, "proceed even if no administrator can log in to the master afterwards")
	s.AddFlags(cmd)
	s.AddRotateFlag(cmd)
	return cmd
}

// describeRemoval sets the result of a removal. Scripts get it only together with the proof.
func describeRemoval(ctx context.Context, a *core.App, e *jobend.Ending, node string) {
	e.Result, e.Quiet = "Node "+node+" is removed.", len(e.Job.Findings.SelectCode(remaining.CodeSummary)) == 0
	e.Details = []string{"If its machine still runs, run there:  noded leave --yes"}
	shortenSummary(a, e, node)
	if wantsSentence(a) && len(e.Job.Findings.SelectCode(remaining.CodeReceipt)) > 0 { // it was a candidate
		describeLoss(e, "Removed "+node)
		noteSingleVoter(e, fetchMap(ctx, a))
	}
}
