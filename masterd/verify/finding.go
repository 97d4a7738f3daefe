package verify

import (
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/finding/textform"
	"rolekey/internal/remaining"
	"rolekey/masterd/internal/health"
)

// Repair is a safe way to repair a finding. A finding has none if the repair could be
// wrong, because somebody may have made the change on purpose, or because it would
// destroy evidence.
type Repair string

// The repairs.
const (
	RepairNone    Repair = ""
	RepairPush    Repair = "push"     // deliver map and roster again, and rewrite the files that depend on them
	RepairNode    Repair = "node"     // the node repairs its own files
	RepairKeys    Repair = "keys"     // the node destroys the keys of a role that it has lost
	RepairRekey   Repair = "rekey"    // a job gives the candidate new keys
	RepairSSHKeys Repair = "ssh-keys" // a job gives the candidates the right SSH keys
	RepairPool    Repair = "pool"     // promote nodes until the pool is full
	RepairLock    Repair = "lock"     // a job renews keys that were readable on a disk
)

// Finding is an error or a warning of a report, as one row in Ganeti's form. Many rows may have one
// cause.
type Finding struct {
	Severity string // ERROR, or WARNING
	Code     string
	Kind     string // of the object, such as node
	Name     string // of the object; empty: the cluster as a whole
	Node     cluster.NodeID
	Text     string
	Remedy   string // what to do, for people: never empty
	Repair   Repair
	Rest     string // what remains to be done by hand after the repair

	typed *finding.Finding // nil if Run did not make it
}

// AsFinding returns the finding in the form that jobs store. Those of one cause differ only in
// subjects, people and remedies.
func (f *Finding) AsFinding() finding.Finding {
	if f.typed == nil {
		return f.makeRow().AsFinding()
	}
	return *f.typed
}

func (f *Finding) makeRow() textform.VerifyRow {
	return textform.VerifyRow{Level: f.Severity, Code: f.Code, Object: f.Kind, Name: f.Name, Text: f.Text, Remedy: f.Remedy}
}

// Error reports whether the finding is an error, which makes verify fail.
func (f *Finding) Error() bool { return f.Severity == textform.VerifyError }

// Report is the result of verify.
type Report struct {
	Findings  []*Finding
	Remaining remaining.List // the list of remaining access; each entry is a finding, too
	Notices   finding.List   // what is no fault, and the summary
	codes     bool
}

// OK reports whether there are no errors.
func (r Report) OK() bool {
	for _, f := range r.Findings {
		if f.Error() {
			return false
		}
	}
	return true
}

// Line returns a line of the report in the form that the opcode requested.
func (r Report) Line(severity, code, kind, name, text string) string {
	return textform.VerifyRow{Level: severity, Code: code, Object: kind, Name: name, Text: text}.FormatLine(r.codes)
}

// RemedyMark begins the line with the remedy, which follows a finding in the report.
const RemedyMark = textform.VerifyRemedyPrefix

// addFinding records a finding, whose text is also its cause. Cause and remedies can be changed until
// the next finding or line. After maxFindings, it only counts.
func (c *check) addFinding(severity, code, kind, name, text string) *Finding {
	c.writePending()
	if slices.Contains(c.opts.IgnoreErrors, code) {
		severity = textform.VerifyWarning
	}
	f := &Finding{Severity: severity, Code: code, Kind: kind, Name: name, Text: sanitizeText(text)}
	f.typed = new(f.makeRow().AsFinding())
	f.setRemedies(RepairNone, c.listDefaultRemedies(code, name)...)
	about := strings.TrimSpace(severity + " " + kind + " " + name)
	c.counts[about]++
	if c.counts[about] > maxFindings {
		return f
	}
	if n := c.s.NodeByName(cluster.Name(name)); n != nil && kind == "node" {
		f.Node = n.UUID
	}
	c.findings = append(c.findings, f)
	c.pending = f
	return f
}

// setCause states the cause in words that hold for all its subjects, and what holds for this one.
func (f *Finding) setCause(text, detail string) *Finding {
	f.typed.Text = sanitizeText(text)
	if len(f.typed.Subjects) > 0 {
		f.typed.Subjects[0].Detail = sanitizeText(detail)
	}
	return f
}

// setCondition gives the stored finding the code under which the master watches the same fault. The
// status then shows it once, and only while it lasts. The row keeps its error code.
func (f *Finding) setCondition(c health.Condition) *Finding { return f.setCode(finding.Code(c)) }

func (f *Finding) setCode(code finding.Code) *Finding {
	f.typed.Code = code
	return f
}

// groupUnder is setCause with the whole text of the row as the detail.
func (f *Finding) groupUnder(text string) *Finding { return f.setCause(text, f.Text) }

// joinCause makes the finding a part of another, which explains it. Its row stays.
func (f *Finding) joinCause(cause *Finding) {
	f.setCause(cause.typed.Text, "")
	f.typed.Code = cause.typed.Code
	f.typed.Severity = cause.typed.Severity
	f.typed.Remedies = cause.typed.Remedies
}

// adoptFinding takes code, words and remedies from a finding that other displays show, too.
func (f *Finding) adoptFinding(shared finding.Finding) {
	shared.Severity, shared.Advisory = f.typed.Severity, f.typed.Advisory
	f.typed = &shared
}

func (f *Finding) addSubjects(kind finding.Kind, names ...string) *Finding {
	f.typed.Subjects = append(f.typed.Subjects, finding.About(kind, names...)...)
	return f
}

func (f *Finding) addPeople(names ...string) *Finding {
	return f.addSubjects(finding.KindPerson, names...)
}
