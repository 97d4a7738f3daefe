package engine

import (
	"context"
	"maps"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/masterd/hooks"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// stepHooks is the post phase, the last step of an operation. If a master dies during
// it, the next one runs all of it again.
const stepHooks roles.StepKind = "hooks"

// MakePostStep returns the step of the post phase; the zero node stands for the cluster.
func MakePostStep(id cluster.NodeID) roles.Step {
	return roles.Step{Kind: stepHooks, Node: id}
}

func runHooksStep(ctx context.Context, r *Run, left *Checkpoint) error {
	r.RunPostHooks(ctx, &left.Node)
	return nil
}

// describeHook describes the running operation for its hooks; ok is false if none run.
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

// ignoresHooks reports whether root has asked for this revocation without hooks.
func (r *Run) ignoresHooks() bool {
	return r.IgnoreHooks && r.Job.IsRootRevocation()
}

// PrepareCommit does what precedes the commit of an operation. If it fails, the operation has changed
// nothing yet.
func (r *Run) PrepareCommit(ctx context.Context, n *state.Node, loses bool) error {
	if r.ignoresHooks() {
		r.Log(" - INFO: No hooks run for this change, as requested")
	}
	if err := r.runPreHooks(ctx, n, loses); err != nil {
		return err
	}
	return r.CancelOvertaken(ctx)
}

// runPreHooks runs the pre phase. Its error is a veto. It runs once, however often the operation is planned.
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

// RunPostHooks runs the post phase, whose scripts cannot stop the change.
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
