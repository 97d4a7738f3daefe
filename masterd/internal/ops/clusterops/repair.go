package clusterops

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/finding/fault"
	"rolekey/internal/finding/legacy"
	"rolekey/internal/safetext"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/internal/ops/nodekeys"
	"rolekey/masterd/internal/ops/nodeops"
	"rolekey/masterd/opcode"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
)

// repairFindings repairs what can be repaired safely, and says for everything else what the
// administrator has to do. It returns whether no error is left, and findings for what is left and what
// was repaired. It notes no steps: the next master verifies again, and every repair may be repeated.
func repairFindings(ctx context.Context, r *engine.Run, op wire.Verify, report verify.Report) (bool, finding.List, error) {
	r.Log(legacy.VerifySectionPrefix + "Repairing")
	if err := r.FlushLog(ctx); err != nil {
		return false, nil, err
	}
	m := repairer{r: r, op: op, report: report, done: map[string]error{}, lines: map[string]int{}}
	var cured, left finding.List
	whole := true
	for _, f := range report.Findings {
		if ctx.Err() != nil {
			return false, nil, context.Cause(ctx)
		}
		if m.repairFinding(ctx, f) {
			cured = append(cured, f.AsFinding())
		} else {
			left, whole = append(left, f.AsFinding()), whole && !f.Error()
		}
		if err := r.FlushLog(ctx); err != nil {
			return false, nil, err
		}
	}
	found := slices.Concat(left, m.outcomes, report.Notices)
	if !r.DryRun {
		put := len(cured.GroupByCause())
		summary := summarizeRepairs(put, put+len(left.GroupByCause()))
		r.Log(legacy.VerifySummaryTitle)
		r.Log("  " + summary)
		found = slices.DeleteFunc(found, func(f finding.Finding) bool { return f.Code == legacy.CodeVerifySummary })
		found = append(found, legacy.MakeVerifySummary(summary))
	}
	return whole, found, r.FlushLog(ctx)
}

// summarizeRepairs returns the summary of a repair.
func summarizeRepairs(put, all int) string {
	if put == all {
		return fmt.Sprintf("Repaired: all of %d. Run gnt-cluster verify again when the jobs that follow have finished.", all)
	}
	return fmt.Sprintf("Repaired: %d of %d. The rest is left to do by hand.", put, all)
}

// repairer makes the repairs of one report, each once.
type repairer struct {
	r        *engine.Run
	report   verify.Report
	done     map[string]error // by kind of repair, and by node if it concerns one
	op       wire.Verify
	lines    map[string]int // by level and cause
	outcomes finding.List
}

// maxRepeats is the number of lines of one level that a cause gets in a report for people.
const maxRepeats = 10

// logRow writes a line about the object of a finding.
func (m *repairer) logRow(level string, f *verify.Finding, text string) {
	cause := level + f.AsFinding().Text
	switch m.lines[cause]++; {
	case m.lines[cause] <= maxRepeats || m.op.ErrorCodes || m.op.Verbose || m.op.Remedies:
		m.r.Log(m.report.Line(level, f.Code, f.Kind, f.Name, text))
	case m.lines[cause] == maxRepeats+1:
		m.r.Log(m.report.Line(level, f.Code, "cluster", "", "further lines of this kind are left out"))
	}
}

// addOutcome records what a repair has come to for the object of a finding.
func (m *repairer) addOutcome(level string, f *verify.Finding, text string, remedies ...finding.Remedy) {
	outcome := legacy.VerifyRow{Level: level, Code: f.Code, Object: f.Kind, Name: f.Name, Text: safetext.Shorten(text, state.MaxLogText)}.AsFinding()
	outcome.Remedies = remedies
	m.outcomes = append(m.outcomes, outcome)
}

// repairFinding repairs one finding and reports whether that worked.
func (m *repairer) repairFinding(ctx context.Context, f *verify.Finding) bool {
	if f.Repair == verify.RepairNone {
		m.logRow(legacy.VerifyNotice, f, "not repaired: "+f.Remedy)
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
			m.addOutcome(legacy.VerifyNotice, f, "a repair would see to it that "+what)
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
			text := fmt.Sprintf("not repaired: %s: %v", what, err)
			m.logRow(legacy.VerifyWarning, f, text)
			m.addOutcome(legacy.VerifyWarning, f, text)
		}
		return false
	case !again:
		m.logRow(legacy.VerifyRepaired, f, what)
	}
	m.addOutcome(legacy.VerifyRepaired, f, "repaired: "+what)
	if f.Rest != "" {
		m.logRow(legacy.VerifyNotice, f, "left to do by hand: "+f.Rest)
		remedies := f.AsFinding().Remedies // the last one is that step
		m.addOutcome(legacy.VerifyWarning, f, "a step is left to do by hand after the repair", remedies[max(len(remedies)-1, 0):]...)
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
	var problems []string
	for _, node := range slices.Sorted(maps.Keys(spread.Faults)) {
		if faults := spread.Faults[node].OmitCode(fault.SSHDRefuses); len(faults) > 0 { // those are findings of their own
			problems = append(problems, string(node)+": "+faults.JoinTexts())
		}
	}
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
