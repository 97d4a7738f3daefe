package engine

import (
	"context"
	"maps"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/masterd/hooks"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// stepHooks is the last step of an operation, which runs the post hooks. If the master dies during this
// step, the next master runs all post hooks again.
const stepHooks roles.StepKind = "hooks"

// MakePostStep returns the step that runs the post hooks of an operation on node id. For a cluster-wide
// operation, id is zero.
func MakePostStep(id cluster.NodeID) roles.Step {
	return roles.Step{Kind: stepHooks, Node: id}
}

func runHooksStep(ctx context.Context, r *Run, left *Checkpoint) error {
	r.RunPostHooks(ctx, &left.Node)
	return nil
}

// describeHook returns the description of the running operation that is passed to hook scripts. n is
// the target node, or nil for a cluster-wide operation. ok is false if no hooks should run.
func (r *Run) describeHook(n *state.Node) (op hooks.Op, ok bool) {
	declared, known := r.table.findOperation(opcode.ID(r.Body()))
	if !known || r.DryRun || r.ignoresHooks() {
		return op, false
	}
	if op, ok = declared.hook(r, n); !ok {
		return op, false
	}

	vars := map[string]string{}
	maps.Copy(vars, op.Vars)
	if n != nil {
		vars["OP_TARGET"], vars["NODE_NAME"] = string(n.Name), string(n.Name)
	}
	op.Code, op.Vars = declared.ID, vars
	return op, true
}

// ignoresHooks reports whether the job is a revocation for which root on the master has requested that
// hooks be skipped.
func (r *Run) ignoresHooks() bool {
	return r.IgnoreHooks && r.Job.IsRootRevocation()
}

// PrepareCommit runs the pre hooks and cancels the waiting jobs that must not run after this one. n is
// the target node, or nil. The parameter loses is true if n is losing its role. If PrepareCommit
// fails, the operation has not made its change.
func (r *Run) PrepareCommit(ctx context.Context, n *state.Node, loses bool) error {
	if r.ignoresHooks() {
		r.Log(" - INFO: No hooks run for this change, as requested")
	}
	if err := r.runPreHooks(ctx, n, loses); err != nil {
		return err
	}
	return r.CancelSuperseded(ctx)
}

// runPreHooks runs the pre hooks, and returns an error if a hook vetoes the operation. The
// parameter loses is true if node n is losing its role; no hooks then run on n. The hooks run only
// once, even if the operation is planned again.
func (r *Run) runPreHooks(ctx context.Context, n *state.Node, loses bool) error {
	op, ok := r.describeHook(n)
	if !ok || r.idle != nil {
		return nil
	}

	if loses {
		op.Nodes = slices.DeleteFunc(op.Nodes, func(id cluster.NodeID) bool { return id == n.UUID })
	}

	r.idle = new(hooks.Idle)
	report := r.Master.Hooks(ctx, hooks.Call{Op: op, Phase: rpc.HooksPre, Idle: r.idle})
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}

	veto := report.Veto()
	if veto != nil && r.Job.IsSyncDemotion() {
		r.ReportWarning("veto-ignored", nil, "Ganeti has demoted the node already, so no hook can stop that: "+veto.Error())
		return nil
	}
	if veto == nil {
		r.reportHooks(report)
	}
	return veto
}

// RunPostHooks runs the post hooks of the current operation. Their failures are reported as warnings,
// and cannot stop the change.
func (r *Run) RunPostHooks(ctx context.Context, n *state.Node) {
	if n.UUID.IsZero() {
		n = nil
	}

	op, ok := r.describeHook(n)
	if !ok {
		return
	}

	c := hooks.Call{Op: op, Phase: rpc.HooksPost, After: map[string]string{}, Idle: r.idle}
	if n != nil {
		if now := r.State().Node(n.UUID); now != nil {
			c.After = hooks.NodeNow(now)
		}
	}
	r.reportHooks(r.Master.Hooks(ctx, c))
}

func (r *Run) reportHooks(results hooks.Report) {
	for _, one := range results {
		switch {
		case one.Warning() == "":
		case one.Unasked != "":
			r.ReportWarning("hooks-not-run", finding.AboutNode(one.Node, one.Unasked), "hooks were not run")
		case one.Status == rpc.HookRefused:
			r.ReportWarning("hook-refused", finding.AboutNode(one.Node, one.Reason), "hook script "+one.Script+" was not run")
		default:
			r.ReportWarning("hook-failed", finding.AboutNode(one.Node, one.Reason+", output: "+one.Output), "hook script "+one.Script+" failed")
		}
	}
}
