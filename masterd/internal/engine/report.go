package engine

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"rolekey/internal/finding"
	"rolekey/internal/finding/legacy"
	"rolekey/internal/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/internal/ops"
)

// Limits of what a finding quotes, in bytes, so that no node or script can displace other findings.
const (
	maxFindingText = 2 << 10
	maxDetail      = 2 << 10
)

// report is a finding of the running job.
type report struct {
	finding.Finding
	op     int              // the operation that it belongs to
	ofStep bool             // it was reported after the commit, so the next master decides it again
	access *remaining.Entry // the entry that it stands for, if any
}

// reportState is what the engine knows of the job's findings.
type reportState struct {
	reports []report
	known   map[string]int // indexes in reports, by identifyFinding
}

// Report is how a job warns, or says that something is not done. Unless the finding is Advisory, the
// job is incomplete and commands exit with 3; see ops.CompletesLater for the exception. A dry run
// leaves nothing open. The severity defaults to Warning. Reporting a finding again adds nothing.
func (r *Run) Report(f finding.Finding) {
	f = limitTexts(f)
	f.Severity = cmp.Or(f.Severity, finding.Warning)
	f.Advisory = f.Advisory || r.DryRun || ops.Lookup(r.Body()).Has(ops.CompletesLater)
	if r.addReport(report{Finding: f, op: r.Index, ofStep: !f.Advisory && r.HasCommitted()}) {
		r.Log(legacy.FormatJobLine(f, describeFinding(f)))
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

// RecordAccess stores an entry of the job's remaining access as a finding of an operation. It has no
// line in the log, because older commands print that list.
func (r *Run) RecordAccess(op int, e remaining.Entry, open bool) {
	f := e.AsFinding()
	f.Advisory = !open
	r.addReport(report{Finding: f, op: op, access: &e})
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
	s.known[key], s.reports = len(s.reports), append(s.reports, next)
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
		p.Advisory = p.Advisory || p.ofStep && p.op == r.Index
		list = append(list, p.Finding)
	}
	return list
}

// listFinalFindings returns the findings to store with the end of the job.
func (r *Run) listFinalFindings() (list finding.List) {
	advised := map[string]bool{} // nodes whose remaining access says what to do
	for _, p := range r.reports {
		if p.access != nil && (p.access.Reason == remaining.Unreachable || p.access.Reason == remaining.NotEnforced) {
			advised[string(p.access.Node)] = true
		}
	}
	for _, u := range r.ListUnreachable() {
		f := describeUnconfirmed(u)
		if advised[u.Node] {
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
	f.Text = safetext.Shorten(safetext.Line(f.Text), maxFindingText)
	f.Subjects = slices.Clone(f.Subjects)
	for i, s := range f.Subjects {
		f.Subjects[i].Detail = safetext.Shorten(safetext.Line(strings.ReplaceAll(strings.TrimSpace(s.Detail), "\n", "; ")), maxDetail)
	}
	return f
}

// describeFinding returns a finding as one line, without its people. It names more subjects than a
// display does, because below state.LevelFindings the log is the only record.
func describeFinding(f finding.Finding) string {
	var parts []string
	named := map[finding.Kind]bool{finding.KindPerson: true}
	for _, s := range f.Subjects {
		if !named[s.Kind] {
			named[s.Kind] = true
			parts = append(parts, string(s.Kind)+" "+JoinNodes(f.ListNames(s.Kind)))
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
		line += ". Remedy: " + legacy.FormatRemedies(f.Remedies)
	}
	return safetext.Line(line)
}
