package engine

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"rolekey/candmap"
	"rolekey/internal/finding"
	"rolekey/internal/finding/textform"
	"rolekey/internal/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/opcode"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
)

// maxFindingText limits each text of a finding, in bytes, so that no node or script can displace others.
const maxFindingText = 3 << 10

// report is a finding of the running job.
type report struct {
	finding.Finding
	op     int       // the operation that it belongs to
	ofStep bool      // it was reported after the commit, so the next master decides it again
	result [2]string // its pair in the result of the operation; zero: see listResults
}

// noOperation is the op of a report that adds nothing to any result.
const noOperation = -1

// reportState is what the engine knows of the job's findings.
type reportState struct {
	reports []report
	known   map[string]int // indexes in reports, by identifyFinding
	advised []string       // nodes whose remaining access says how to make them follow the map
}

// Report is how a job warns, or says that something is not done. Unless the finding is Advisory, the
// job is incomplete and commands exit with 3; see ops.CompletesLater for the exception. A dry run
// leaves nothing open. The severity defaults to Warning. Reporting a finding again adds nothing.
func (r *Run) Report(f finding.Finding) { r.ReportWithResult(f, "", "") }

// ReportWithCommit reports a finding that the next commit makes true, and stores, so that no change of
// master can separate the two. The caller calls withdraw if that commit is refused.
func (r *Run) ReportWithCommit(f finding.Finding) (withdraw func()) {
	r.Report(f)
	line := textform.FormatJobLine(f, describeFinding(f))
	return func() {
		r.lines = slices.DeleteFunc(r.lines, func(text string) bool { return text == line })
		r.Update.Log = slices.DeleteFunc(r.Update.Log, func(l state.LogLine) bool { return l.Text == line })
		all := r.reports
		r.reports, r.known = nil, nil
		for _, p := range all {
			if identifyFinding(p.Finding) != identifyFinding(f) {
				r.addReport(p)
			}
		}
	}
}

// ReportWarning reports a finding that leaves nothing open.
func (r *Run) ReportWarning(code finding.Code, about []finding.Subject, text string, remedies ...finding.Remedy) {
	r.Report(finding.Finding{Code: code, Subjects: about, Text: text, Advisory: true, Remedies: remedies})
}

// ReportError warns of an error that does not fail the job, unless the job is being stopped.
func (r *Run) ReportError(ctx context.Context, code finding.Code, err error) {
	if err != nil && ctx.Err() == nil {
		r.ReportWarning(code, nil, err.Error())
	}
}

// ReportMessages reports the warnings among the messages of a plan, and logs the others.
func (r *Run) ReportMessages(messages ...roles.Message) {
	for _, m := range messages {
		switch {
		case m.Finding != nil:
			r.Report(*m.Finding)
		case m.Warning:
			r.ReportWarning("warning", nil, m.Text)
		default:
			r.Log(m.String())
		}
	}
}

// ReportWithResult is Report for the findings that release 0.3.0 expects as a certain pair in the
// result. New kinds of findings do not need it.
func (r *Run) ReportWithResult(f finding.Finding, kind, value string) {
	f = limitTexts(f)
	f.Severity = cmp.Or(f.Severity, finding.Warning)
	f.Advisory = f.Advisory || r.DryRun || ops.Lookup(r.Body()).Has(ops.CompletesLater)
	if r.addReport(report{Finding: f, op: r.Index, ofStep: !f.Advisory && r.HasCommitted(), result: [2]string{kind, value}}) {
		r.Log(textform.FormatJobLine(f, describeFinding(f)))
	}
}

// RecordFindings stores findings that describe the cluster, not the job, and so leave nothing open.
// The caller writes their lines to the log.
func (r *Run) RecordFindings(list finding.List) {
	for _, f := range list {
		f.Advisory = true
		r.addReport(report{Finding: f, op: r.Index})
	}
}

// RecordAccess stores remaining access as findings of an operation. An entry is open if it is pending
// and the operation awaits it; awaits may be nil. The log gets no line, because older commands print
// the job's list of remaining access. Only what makes the job incomplete is an error.
func (r *Run) RecordAccess(op int, list remaining.List, awaits func(remaining.Entry) bool) {
	isLate := map[string]bool{}
	for _, u := range r.ListUnreachable() {
		isLate[u.Node] = true
	}
	for i, f := range list.ListFindings() {
		e := list[i]
		f.Advisory = f.Advisory || awaits == nil || !awaits(e)
		if f.Advisory && !r.DryRun && !isLate[string(e.Node)] {
			f.Severity = finding.Warning
		}
		r.addReport(report{Finding: f, op: op, result: [2]string{opcode.ResultIncomplete, cmp.Or(string(e.Node), WholeCluster)}})
		if e.Reason == remaining.Unreachable {
			r.advised = append(r.advised, string(e.Node))
		}
	}
}

// HasReported reports whether the job has a finding with one of these codes.
func (r *Run) HasReported(codes ...finding.Code) bool {
	return slices.ContainsFunc(r.reports, func(p report) bool { return slices.Contains(codes, p.Code) })
}

// addReport reports whether the finding is new. One that is known becomes open if this one is.
func (s *reportState) addReport(next report) bool {
	key := identifyFinding(next.Finding)
	if i, ok := s.known[key]; ok {
		if s.reports[i].Advisory {
			s.reports[i] = next
		}
		return false
	}
	if s.known == nil {
		s.known = map[string]int{}
	}
	s.known[key] = len(s.reports)
	s.reports = append(s.reports, next)
	return true
}

func identifyFinding(f finding.Finding) string {
	return fmt.Sprintf("%q %q %q %q %q %q %s", f.Code, f.Severity, f.Subjects, f.People, f.Text, f.Remedies, FormatExpiry(f.Until))
}

// restoreFindings takes over what the job has stored before a change of master or a suspension.
func (r *Run) restoreFindings() {
	for _, f := range r.Job.Findings {
		r.addReport(report{Finding: f})
	}
}

// listInterimFindings returns the findings to store while the job runs. The next master repeats the
// steps, which may then succeed, so their findings are open only if it reports them again.
func (r *Run) listInterimFindings() (list finding.List) {
	for _, p := range r.reports {
		p.Advisory = p.Advisory || (p.ofStep && p.op == r.Index)
		list = append(list, p.Finding)
	}
	return list
}

// listFinalFindings returns the findings to store with the end of the job.
func (r *Run) listFinalFindings() (list finding.List) {
	late := r.ListUnreachable()
	others := -1 // the online nodes without the master
	for _, n := range r.State().Nodes {
		if !n.Flags.Offline {
			others++
		}
	}
	for _, u := range late {
		f := r.describeUnconfirmed(u, slices.Contains(r.LastSpread.Slow, u.Node), others-len(late) < candmap.PollQuorum(others))
		if slices.Contains(r.advised, u.Node) {
			f.Remedies = nil
		}
		list = append(list, f)
	}
	for _, p := range r.reports {
		list = append(list, p.Finding)
	}
	return list
}

// limitTexts makes the texts of a finding printable and short.
func limitTexts(f finding.Finding) finding.Finding {
	f.Text = limitText(f.Text)
	f.Subjects = slices.Clone(f.Subjects)
	for i, s := range f.Subjects {
		f.Subjects[i].Detail = limitText(s.Detail)
	}
	return f
}

func limitText(text string) string {
	return safetext.Shorten(safetext.Line(strings.ReplaceAll(strings.TrimSpace(text), "\n", "; ")), maxFindingText)
}

// describeFinding returns a finding as one line, without its people. It names more subjects than a
// display does, because below state.LevelFindings the log is the only record.
func describeFinding(f finding.Finding) string {
	var parts []string
	named := map[finding.Kind]bool{finding.KindPerson: true}
	for _, s := range f.Subjects {
		if !named[s.Kind] {
			named[s.Kind] = true
			parts = append(parts, string(s.Kind)+" "+safetext.JoinNames(f.ListNames(s.Kind), MaxNamed))
		}
	}
	parts = append(parts, f.Text)
	if details := f.ListDetails(); len(details) > 0 {
		parts = append(parts, strings.Join(details, "; "))
	}
	line := strings.Join(parts, ": ")
	if f.Until != nil {
		line += ". This ends by " + FormatExpiry(f.Until)
	}
	if len(f.Remedies) > 0 {
		line += ". Remedy: " + textform.FormatRemedies(f.Remedies)
	}
	return safetext.Line(line)
}
