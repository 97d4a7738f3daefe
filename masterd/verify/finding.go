package verify

import (
	"cmp"
	"slices"
	"strings"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/internal/report/textform"
	"rolekey/masterd/health"
	"rolekey/masterd/state"
)

// Repair identifies a safe way to fix a finding automatically. A finding has RepairNone if a repair
// could undo a change that somebody made on purpose, or would destroy evidence.
type Repair string

// The automatic repairs that verify --repair can perform.
const (
	RepairNone    Repair = ""
	RepairPush    Repair = "push"     // deliver map and roster again, and rewrite the files that depend on them
	RepairNode    Repair = "node"     // the node repairs its own files
	RepairKeys    Repair = "keys"     // the node destroys the keys of a role that it has lost
	RepairRekey   Repair = "rekey"    // a job gives the candidate new keys
	RepairSSHKeys Repair = "ssh-keys" // a job replaces the candidates' missing or wrong SSH keys
	RepairPool    Repair = "pool"     // promote nodes until there are enough master candidates
	RepairLock    Repair = "lock"     // a job replaces keys that were stored unencrypted on a disk
)

// Finding is one error or warning in a report. Several findings may share the same cause.
type Finding struct {
	// Stored is what the job stores. Findings with the same cause differ here only in their subjects,
	// people and remedies.
	Stored finding.Finding

	// Row is the line that is printed for the finding, with Ganeti's error code and wording. Its remedy is
	// never empty.
	Row textform.VerifyRow

	Node   cluster.NodeID // the affected node; zero if the finding is about something else
	Repair Repair
	Rest   string // what remains to be done by hand after the repair

	// Open holds the entries under which the state keeps the finding until its check has run again. It is
	// empty for a problem that the master monitors continuously.
	Open state.OpenFindings

	check  state.VerifyCheck
	places []place
}

// Error reports whether the finding is an error, which makes verify fail.
func (f *Finding) Error() bool { return f.Row.Level == textform.VerifyError }

// Report is the result of verify.
type Report struct {
	Findings  []*Finding
	Remaining remaining.List // revoked access that may still work; also reported as findings
	Notices   finding.List   // informational messages, including the summary

	// Coverage lists the nodes that the run missed, and the logins that the next run must repeat.
	Coverage state.VerifyCoverage

	// Kept lists the open findings of earlier runs whose checks this run has not repeated.
	Kept state.OpenFindings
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

// addFinding adds a finding to the report, and returns the finding. Initially, the given text serves as
// its cause, and it has the default remedies for the given code. The caller can still change the cause
// and the remedies, because the finding is written only when the next finding or line is added.
//
// Once a node or other object has maxFindings findings of one severity, further ones are counted but
// not stored.
func (c *check) addFinding(severity, code, kind, name, text string) *Finding {
	c.writePending()

	if slices.Contains(c.opts.IgnoreErrors, code) {
		severity = textform.VerifyWarning
	}
	row := textform.VerifyRow{Level: severity, Code: code, Object: kind, Name: name, Text: sanitizeText(text)}
	f := &Finding{Stored: row.AsFinding(), Row: row}
	f.setRemedies(RepairNone, c.listDefaultRemedies(code, name)...)

	about := strings.TrimSpace(severity + " " + kind + " " + name)
	c.counts[about]++
	if c.counts[about] > maxFindings {
		return f
	}

	f.check = cmp.Or(c.current, state.CheckCluster)
	f.places = []place{{}}
	if n := c.s.NodeByName(cluster.Name(name)); n != nil && kind == "node" {
		f.Node = n.UUID
		f.check = cmp.Or(c.current, state.CheckState)
		f.places[0].node = n
	}

	c.findings = append(c.findings, f)
	c.pending = f
	return f
}

// setCause sets the text by which findings with the same cause are grouped. text must apply to every
// affected node or person, while detail holds what is specific to this finding's subject.
func (f *Finding) setCause(text, detail string) *Finding {
	f.Stored.Text = sanitizeText(text)
	if len(f.Stored.Subjects) > 0 {
		f.Stored.Subjects[0].Detail = sanitizeText(detail)
	}
	return f
}

// setCondition links f to a fault that the master's health monitoring also tracks, as condition c. The
// job stores f with c as its code. The cluster status then shows the fault once, and only while the
// fault lasts. The printed row keeps its Ganeti-style error code.
func (f *Finding) setCondition(c health.Condition) *Finding { return f.setCode(finding.Code(c)) }

func (f *Finding) setCode(code finding.Code) *Finding {
	f.Stored.Code = code
	return f
}

// groupUnder sets text as the cause under which f is grouped with similar findings, and keeps f's full
// message as the detail.
func (f *Finding) groupUnder(text string) *Finding { return f.setCause(text, f.Row.Text) }

// joinCause groups f with the given finding, which explains f. The job will store f with that finding's
// text, code, severity and remedies. The row that is printed for f is unchanged.
func (f *Finding) joinCause(cause *Finding) {
	f.setCause(cause.Stored.Text, "")
	f.Stored.Code = cause.Stored.Code
	f.Stored.Severity = cause.Stored.Severity
	f.Stored.Remedies = cause.Stored.Remedies
}

// adoptFinding makes the job store the given finding in place of f, but with f's severity and Advisory
// flag. It is for problems that other commands also display, so that all commands show the same code,
// text and remedies.
func (f *Finding) adoptFinding(shared finding.Finding) {
	shared.Severity, shared.Advisory = f.Stored.Severity, f.Stored.Advisory
	f.Stored = shared
}

func (f *Finding) addSubjects(kind finding.Kind, names ...string) *Finding {
	f.Stored.Subjects = append(f.Stored.Subjects, finding.About(kind, names...)...)
	return f
}

func (f *Finding) addPeople(names ...string) *Finding {
	return f.addSubjects(finding.KindPerson, names...)
}
