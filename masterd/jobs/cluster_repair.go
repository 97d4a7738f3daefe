package jobs

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/fault"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/textform"
	"rolekey/internal/safetext"
	"rolekey/masterd/engine"
	"rolekey/masterd/opcode"
	"rolekey/masterd/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
)

// repairResult is the result of a verify job after its repairs.
type repairResult struct {
	isOK     bool         // every error is repaired, or has a repair job queued
	findings finding.List // what is left, and what was repaired

	// open lists the findings that the second verification has not shown to be repaired. That includes
	// those whose repair job is queued, because the job may fail.
	open state.OpenFindings
}

// repairFindings repairs the findings in report that can be repaired safely, and logs what the
// administrator must do about the others. Logins that fail in the check after the repairs are added to
// check.Coverage.
//
// It stores no checkpoint: a new master verifies again, and every repair is safe to repeat.
func repairFindings(ctx context.Context, r *engine.Run, op wire.Verify, report *verify.Report) (repairResult, error) {
	r.Log(textform.VerifySectionPrefix + "Repairing")
	if err := r.FlushLog(ctx); err != nil {
		return repairResult{}, err
	}

	m := repairer{r: r, op: op, report: *report, done: map[string]error{}, loggedLines: map[string]bool{}, lines: map[string]int{}}
	if err := m.makeRepairs(ctx); err != nil {
		return repairResult{}, err
	}
	report.Coverage.AddLogins(m.second.failedLogins...)

	var cured, left finding.List
	open := listOpen(m.second.newErrors)
	whole := len(m.second.newErrors) == 0
	for _, f := range report.Findings {
		if m.reportRepair(f) {
			cured = append(cured, f.Stored)
		} else {
			left = append(left, f.Stored)
			open = append(open, f.Open...)
			whole = whole && (!f.Error() || m.isQueued(f))
		}
		if err := r.FlushLog(ctx); err != nil {
			return repairResult{}, err
		}
	}

	for _, f := range m.second.newErrors {
		m.logRow(f.Row.Level, f, f.Row.Text)
		left = append(left, f.Stored)
	}

	// An outcome belongs to no check, so it stays until the next verify.
	for _, f := range m.outcomes {
		if f.Severity == finding.Warning {
			open = append(open, state.OpenFinding{Check: state.CheckCluster, Node: findSubject(r.State(), f).AsMember(), Finding: f})
		}
	}

	found := slices.Concat(left, m.outcomes, report.Notices)
	if !r.DryRun {
		put := len(cured.GroupByCause())
		summary := summarizeRepairs(put, put+len(left.GroupByCause()), m.hasQueued)
		r.Log(textform.VerifySummaryTitle)
		r.Log("  " + summary)
		found = slices.DeleteFunc(found, func(f finding.Finding) bool { return f.Code == textform.CodeVerifySummary })
		found = append(found, textform.MakeVerifySummary(summary))
	}
	return repairResult{whole, found, open}, r.FlushLog(ctx)
}

// findSubject returns the first node that f is about, or nil.
func findSubject(s *state.State, f finding.Finding) *state.Node {
	if names := f.ListNames(finding.KindNode); len(names) > 0 {
		return s.NodeByName(cluster.Name(names[0]))
	}
	return nil
}

// summarizeRepairs returns the summary line for the repairs, given the number of repaired problems and
// the total number of problems. hasQueued is true if some repairs were queued as jobs.
func summarizeRepairs(put, all int, hasQueued bool) string {
	switch {
	case put == all:
		return fmt.Sprintf("Repaired: all of %d.", all)
	case hasQueued:
		return fmt.Sprintf("Repaired: %d of %d. Run gnt-cluster verify again when the jobs that follow have finished.", put, all)
	}
	return fmt.Sprintf("Repaired: %d of %d. The rest is left to do by hand.", put, all)
}

// repairer carries out the repairs for one verify report. A repair that several findings need runs only
// once.
type repairer struct {
	r        *engine.Run
	report   verify.Report
	done     map[string]error // result of each attempted repair, keyed by identifyRepair
	op       wire.Verify
	lines    map[string]int      // number of log lines for each level and finding text
	pushed   *engine.Propagation // result of the delivery that serves all nodes; nil until it has run
	outcomes finding.List

	loggedLines map[string]bool // lines that logOnce has written, keyed by object name and text
	second      recheck
	hasQueued   bool
}

// maxRepeats is the maximum number of lines with the same level and cause in the default human-readable
// report.
const maxRepeats = 10

// rewriteRow returns a row with the given level and text, and with the error code and the object of f.
func rewriteRow(level string, f *verify.Finding, text string) textform.VerifyRow {
	return textform.VerifyRow{Level: level, Code: f.Row.Code, Object: f.Row.Object, Name: f.Row.Name, Text: text}
}

// logRow logs text as a report line about the object of finding f. By default, lines with the same
// level and cause are omitted after maxRepeats.
func (m *repairer) logRow(level string, f *verify.Finding, text string) {
	cause := level + f.Stored.Text
	switch m.lines[cause]++; {
	case m.lines[cause] <= maxRepeats || m.op.ErrorCodes || m.op.Verbose || m.op.Remedies:
		m.r.Log(rewriteRow(level, f, text).FormatLine(m.op.ErrorCodes))
	case m.lines[cause] == maxRepeats+1:
		row := textform.VerifyRow{Level: level, Code: f.Row.Code, Object: "cluster", Text: "further lines of this kind are left out"}
		m.r.Log(row.FormatLine(m.op.ErrorCodes))
	}
}

// addOutcome records the outcome of the repair of f as a new finding about the same object.
func (m *repairer) addOutcome(level string, f *verify.Finding, text string, remedies ...finding.Remedy) {
	outcome := rewriteRow(level, f, safetext.Shorten(text, state.MaxLogText)).AsFinding()
	outcome.Remedies = remedies
	m.outcomes = append(m.outcomes, outcome)
}

// identifyRepair returns a key that is equal for findings that need the same repair. It consists of the
// kind of repair and, unless the repair is cluster-wide, the node's name.
func identifyRepair(f *verify.Finding) string {
	if slices.Contains([]verify.Repair{verify.RepairPool, verify.RepairSSHKeys, verify.RepairLock}, f.Repair) {
		return string(f.Repair)
	}
	return string(f.Repair) + " " + f.Row.Name
}

// needsJob reports whether repair r is carried out by a separate, later job, so that the verify job
// cannot check its effect.
func needsJob(r verify.Repair) bool {
	return r == verify.RepairRekey || r == verify.RepairSSHKeys || r == verify.RepairLock
}

// isQueued reports whether the job that repairs a finding is in the queue.
func (m *repairer) isQueued(f *verify.Finding) bool {
	return needsJob(f.Repair) && !m.r.DryRun && m.done[identifyRepair(f)] == nil
}

// makeRepairs runs each distinct repair once. If any repair may have had an immediate effect, it then
// verifies the cluster again.
func (m *repairer) makeRepairs(ctx context.Context) (err error) {
	hasActed := false
	for _, f := range m.report.Findings {
		key := identifyRepair(f)
		if _, again := m.done[key]; again || f.Repair == verify.RepairNone {
			continue
		}

		if what, do := m.planRepair(f); m.r.DryRun {
			m.r.LogDryRun("see to it that " + what + " (" + nameSubject(f) + ")")
			m.addOutcome(textform.VerifyNotice, f, "a repair would see to it that "+what)
			m.done[key] = nil
			if f.Repair == verify.RepairPool {
				previewPool(ctx, m.r, m.r.State(), cluster.NodeID{})
			}
		} else {
			m.done[key] = do(ctx)
			hasActed = hasActed || (m.done[key] == nil && !needsJob(f.Repair))
		}

		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}

	if hasActed {
		m.second, err = verifyAgain(ctx, m.r, m.op, m.report)
	}
	return err
}

// logOnce calls logRow unless the same text was already logged for the object of f. It reports whether
// the text was new.
func (m *repairer) logOnce(level string, f *verify.Finding, text string) bool {
	key := f.Row.Name + " " + text
	if m.loggedLines[key] {
		return false
	}
	m.loggedLines[key] = true
	m.logRow(level, f, text)
	return true
}

// reportRepair logs and records the outcome of the repair of f. It returns true if the second
// verification confirmed that the fault is gone.
func (m *repairer) reportRepair(f *verify.Finding) bool {
	what, _ := m.planRepair(f)
	level, failure := textform.VerifyWarning, ""
	switch err := m.done[identifyRepair(f)]; {
	case f.Repair == verify.RepairNone:
		m.logRow(textform.VerifyNotice, f, "not repaired: "+f.Row.Remedy)
		return false
	case m.r.DryRun:
		return false
	case err != nil:
		failure = fmt.Sprintf("not repaired: could not see to it that %s: %v", what, err)
	case needsJob(f.Repair):
		level = textform.VerifyNotice
		failure = "not repaired yet: " + what
		m.hasQueued = true
		defer m.reportRest(f)
	default:
		failure = m.second.explainFailure(f)
	}

	if failure != "" {
		if m.logOnce(level, f, failure) {
			m.addOutcome(level, f, failure)
		}
		return false
	}

	m.logOnce(textform.VerifyRepaired, f, what)
	m.addOutcome(textform.VerifyRepaired, f, "repaired: "+what)
	m.reportRest(f)
	return true
}

// reportRest reports the manual step that the administrator must still take after the repair of f, if
// there is one.
func (m *repairer) reportRest(f *verify.Finding) {
	if f.Rest != "" {
		m.logRow(textform.VerifyNotice, f, "left to do by hand: "+f.Rest)
		remedies := f.Stored.Remedies // the last remedy is the manual step
		m.addOutcome(textform.VerifyWarning, f, "a step is left to do by hand after the repair", remedies[max(len(remedies)-1, 0):]...)
	}
}

func nameSubject(f *verify.Finding) string {
	if f.Row.Name == "" {
		return "the cluster"
	}
	return f.Row.Name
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
			return KeyRemains(cluster.Name(f.Row.Name), reply, err)
		}
	case verify.RepairRekey:
		return "a job that follows gives it new keys", func(ctx context.Context) error {
			return queueJob(ctx, m.r, ops.NodeRekey, ops.NodeRequest{Node: f.Row.Name})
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

// pushMap delivers the map and the roster to all nodes, unless an earlier call has done so. It returns an
// error if the node of finding f reports a fault or does not respond. If f is about the whole cluster,
// a fault of any node is an error.
func (m *repairer) pushMap(ctx context.Context, f *verify.Finding) error {
	if m.pushed == nil {
		propagation, err := m.r.Master.Redistribute(ctx)
		if err != nil {
			return err
		}
		m.r.ReportPropagation(propagation)
		m.pushed = &propagation
	}

	propagation := m.pushed
	var problems []string
	for _, node := range slices.Sorted(maps.Keys(propagation.Faults)) {
		if f.Row.Name != "" && f.Row.Name != string(node) {
			continue
		}

		// Ignore SSHDRefuses faults, which are reported as separate findings.
		if faults := propagation.Faults[node].OmitCode(fault.SSHDRefuses); len(faults) > 0 {
			problems = append(problems, string(node)+": "+faults.JoinTexts())
		}
	}
	if len(problems) > 0 {
		return errors.New(strings.Join(problems, "; "))
	}

	if slices.ContainsFunc(propagation.Unreachable, func(u state.Unreachable) bool { return u.Node == f.Row.Name }) {
		return errors.New("the node does not answer")
	}
	return nil
}

func (m *repairer) repairNode(ctx context.Context, id cluster.NodeID) error {
	reply, err := m.r.Master.Repair(ctx, id)
	if err == nil && len(reply.Problems) > 0 {
		err = errors.New(strings.Join(reply.Problems, "; "))
	}
	return err
}

// queueJob submits a job for req without waiting for it. It does nothing if a job with the same summary
// is already queued.
func queueJob[R any](ctx context.Context, r *engine.Run, job *ops.Job[R], req R) error {
	op, err := job.Encode(req, opcode.Options{})
	if err != nil || r.State().HasJob(op.Summary) {
		return err
	}
	return r.Submit(ctx, op)
}

func (m *repairer) fillPool(ctx context.Context) error {
	if err := fillPool(ctx, m.r, cluster.NodeID{}); err != nil {
		return err
	}
	if p := roles.Pool(m.r.State()); p.Now < p.Should {
		return fmt.Errorf("%d of %d", p.Now, p.Should)
	}
	return nil
}
