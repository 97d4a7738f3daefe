package clusterops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/internal/ops/nodekeys"
	"rolekey/masterd/internal/ops/nodeops"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
	"rolekey/rpc"
)

// repairFindings repairs what can be repaired safely, and says for everything else what the
// administrator has to do. It returns whether no error is left. It notes no steps: the
// next master verifies again, and every repair may be repeated.
func repairFindings(ctx context.Context, r *engine.Run, report verify.Report) (bool, error) {
	r.Log("* Repairing")
	if err := r.FlushLog(ctx); err != nil {
		return false, err
	}
	m := repairer{r: r, report: report, done: map[string]error{}}
	whole, put := true, 0
	for _, f := range report.Findings {
		if ctx.Err() != nil {
			return false, context.Cause(ctx)
		}
		cured := m.repairFinding(ctx, f)
		whole = whole && (cured || !f.Error())
		if cured {
			put++
		}
		if err := r.FlushLog(ctx); err != nil {
			return false, err
		}
	}
	if !r.DryRun {
		r.Log("* Summary")
		r.Log("  " + summarizeRepairs(put, len(report.Findings)))
	}
	return whole, r.FlushLog(ctx)
}

// summarizeRepairs returns the summary of a repair.
func summarizeRepairs(put, all int) string {
	if put == all {
		return fmt.Sprintf("Repaired: all of %d. Run gnt-cluster verify again when the jobs that follow have finished.", all)
	}
	return fmt.Sprintf("Repaired: %d of %d. What is left to do by hand is said above.", put, all)
}

// repairer makes the repairs of one report, each once.
type repairer struct {
	r      *engine.Run
	report verify.Report
	done   map[string]error // by kind of repair, and by node if it concerns one
}

// repairFinding repairs one finding and reports whether that worked.
func (m *repairer) repairFinding(ctx context.Context, f *verify.Finding) bool {
	if f.Repair == verify.RepairNone {
		m.r.Log(m.report.Line("NOTICE", f.Code, f.Kind, f.Name, "not repaired: "+f.Remedy))
		return false
	}
	what, do := m.planRepair(f)
	key := string(f.Repair)
	if f.Repair != verify.RepairPush && f.Repair != verify.RepairPool && f.Repair != verify.RepairSSHKeys && f.Repair != verify.RepairLock {
		key += " " + f.Name
	}
	err, again := m.done[key]
	if !again {
		if m.r.DryRun {
			m.r.LogDryRun("see to it that " + what + " (" + nameSubject(f) + ")")
		} else {
			err = do(ctx)
		}
		m.done[key] = err
	}
	switch {
	case m.r.DryRun:
		return false
	case err != nil:
		if !again {
			m.r.Log(m.report.Line("WARNING", f.Code, f.Kind, f.Name, fmt.Sprintf("not repaired: %s: %v", what, err)))
		}
		return false
	case !again:
		m.r.Log(m.report.Line("REPAIRED", f.Code, f.Kind, f.Name, what))
	}
	if f.Rest != "" {
		m.r.Log(m.report.Line("NOTICE", f.Code, f.Kind, f.Name, "left to do by hand: "+f.Rest))
	}
	return true
}

func nameSubject(f *verify.Finding) string {
	if f.Name == "" {
		return "the cluster"
	}
	return f.Name
}

// planRepair returns the text that describes a repair, and the function that does it.
func (m *repairer) planRepair(f *verify.Finding) (string, func(context.Context) error) {
	c := m.r.Master
	switch f.Repair {
	case verify.RepairPush:
		return "map and roster were delivered anew, and the files rewritten that follow from them", func(ctx context.Context) error { return m.pushMap(ctx, f) }
	case verify.RepairNode:
		return "it put its own files right", func(ctx context.Context) error { return m.repairNode(ctx, f.Node) }
	case verify.RepairKeys:
		return "its keys of a master candidate were destroyed", func(ctx context.Context) error {
			reply, err := c.KeyDestroy(ctx, f.Node)
			return nodekeys.Remains(cluster.Name(f.Name), reply, err)
		}
	case verify.RepairRekey:
		return "a job that follows gives it new keys", func(ctx context.Context) error {
			return queueJob(ctx, m.r, ops.NodeRekey, ops.NodeRequest{Node: f.Name})
		}
	case verify.RepairSSHKeys:
		return "a job that follows gives it the SSH key that it should have", func(ctx context.Context) error {
			return queueJob(ctx, m.r, ops.ClusterSSHKeys, ops.NoRequest{})
		}
	case verify.RepairLock:
		return "a job that follows renews the keys", func(ctx context.Context) error {
			return queueJob(ctx, m.r, ops.ClusterLock, ops.RepeatLock)
		}
	case verify.RepairPool:
		return "the candidate pool was filled", m.fillPool
	}
	return string(f.Repair), func(context.Context) error { return errors.New("this repair is not known") }
}

// pushMap delivers map and roster to all nodes. Its error concerns only the node of this
// finding: if others do not answer, they have findings of their own.
func (m *repairer) pushMap(ctx context.Context, f *verify.Finding) error {
	spread, err := m.r.Master.Redistribute(ctx)
	if err != nil {
		return err
	}
	m.r.ReportSpread(spread)
	// Problems of sshd are findings of their own.
	problems := slices.DeleteFunc(slices.Clone(spread.Problems), func(p string) bool { return strings.Contains(p, ": "+rpc.SSHDProblem) })
	if len(problems) > 0 {
		return errors.New(strings.Join(problems, "; "))
	}
	if slices.ContainsFunc(spread.Unreachable, func(u state.Unreachable) bool { return u.Node == f.Name }) {
		return errors.New("the node does not answer")
	}
	return nil
}

func (m *repairer) repairNode(ctx context.Context, id cluster.NodeID) error {
	if m.r.State().FeatureLevel < state.LevelRepair {
		return fmt.Errorf("it needs feature level %d: upgrade rolekey on all nodes", state.LevelRepair)
	}
	reply, err := m.r.Master.Repair(ctx, id)
	if err == nil && len(reply.Problems) > 0 {
		err = errors.New(strings.Join(reply.Problems, "; "))
	}
	return err
}

// queueJob submits a job that this one need not wait for, unless there is one already.
func queueJob[R any](ctx context.Context, r *engine.Run, job *ops.Job[R], req R) error {
	op, err := job.Encode(req, opcode.Options{})
	if err != nil || r.State().HasJob(op.Summary) {
		return err
	}
	return r.Submit(ctx, op)
}

func (m *repairer) fillPool(ctx context.Context) error {
	if err := nodeops.FillPool(ctx, m.r, cluster.NodeID{}); err != nil {
		return err
	}
	if p := roles.Pool(m.r.State()); p.Now < p.Should {
		return fmt.Errorf("%d of %d", p.Now, p.Should)
	}
	return nil
}
