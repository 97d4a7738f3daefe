package textform

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"sync"

	"rolekey/internal/report/finding"
)

// This file holds the formats that are used in the log of "gnt-cluster verify".

// The levels of the rows in verify's log, and the prefixes of its other lines.
const (
	VerifyError    = "ERROR"
	VerifyWarning  = "WARNING"
	VerifyRepaired = "REPAIRED"
	VerifyNotice   = "NOTICE"

	VerifySectionPrefix = "* "
	VerifyNoticePrefix  = "  - NOTICE: "
	VerifyRemedyPrefix  = "    remedy: "
	VerifySummaryTitle  = "* Summary"
	VerifyWorstPrefix   = "  Worst: "
	VerifyAdvicePrefix  = "  What to do: "
)

// The codes of verify's informational findings (severity OK). Its errors and warnings use verify's
// error codes instead, such as ENODESSH.
const (
	CodeVerifySummary  finding.Code = "verify-summary" // the one-line summary of the result
	CodeVerifyNotice   finding.Code = "verify-notice"
	CodeVerifyRepaired finding.Code = "verify-repaired"
)

// VerifyRow is one error, warning or other result of verify. It appears as one line in verify's log,
// and as one list element in its JSON output.
type VerifyRow struct {
	Level  string `json:"level"`
	Code   string `json:"code"`
	Object string `json:"object"` // type of the affected object, such as "node"
	Name   string `json:"name"`
	Text   string `json:"text"`
	Remedy string `json:"remedy"`
}

// FormatLine formats r as a log line in Ganeti's format. If codes is true, it uses the colon-separated
// format that includes the error code.
func (r VerifyRow) FormatLine(codes bool) string {
	if codes {
		return fmt.Sprintf("  - %s:%s:%s:%s:%s", r.Level, r.Code, r.Object, cmp.Or(r.Name, "None"), r.Text)
	}
	return fmt.Sprintf("  - %s: %s %s: %s", r.Level, r.Object, r.Name, r.Text)
}

// AsFinding converts r into a finding. The remedy becomes advice rather than a command, because it
// mixes commands and prose. Even errors are marked Advisory, since a verify job has done its work
// whatever it finds.
func (r VerifyRow) AsFinding() finding.Finding {
	f := finding.Finding{Code: finding.Code(r.Code), Severity: finding.Error, Advisory: true, Text: r.Text}
	switch r.Level {
	case VerifyWarning:
		f.Severity = finding.Warning
	case VerifyNotice:
		f.Code, f.Severity = CodeVerifyNotice, finding.OK
	case VerifyRepaired:
		f.Code, f.Severity = CodeVerifyRepaired, finding.OK
	}

	switch {
	case r.Name == "" || r.Name == "None":
	case r.Object == "administrator":
		f.Subjects = finding.About(finding.KindPerson, r.Name)
	default:
		f.Subjects = finding.About(finding.Kind(r.Object), r.Name)
	}

	if r.Remedy != "" {
		f.Remedies = []finding.Remedy{finding.GiveAdvice(r.Remedy)}
	}
	return f
}

var verifyRowForm = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?s)^\s*- (ERROR|WARNING|REPAIRED):(?:([A-Z0-9_-]+):([^:]*):([^:]*):| (cluster|node|administrator|rapi-user) ([^:]*):)?(.*)$`)
})

// VerifyLog parses the log of a verify job line by line, and holds the results so far.
type VerifyLog struct {
	Rows      []VerifyRow // errors, warnings and repairs
	Summary   []string
	InSummary bool // the most recent line belongs to the summary section

	result, worst string
}

// AddLine parses the next line of the log, and reports whether it added an entry to l.Rows.
func (l *VerifyLog) AddLine(line string) bool {
	if m := verifyRowForm().FindStringSubmatch(line); m != nil {
		l.Rows = append(l.Rows, VerifyRow{Level: m[1], Code: m[2], Object: m[3] + m[5], Name: m[4] + m[6], Text: strings.TrimSpace(m[7])})
		return true
	}

	switch remedy, isRemedy := strings.CutPrefix(line, VerifyRemedyPrefix); {
	case isRemedy && len(l.Rows) > 0:
		l.Rows[len(l.Rows)-1].Remedy = remedy
	case strings.HasPrefix(line, VerifySectionPrefix):
		l.InSummary = line == VerifySummaryTitle
		l.result = ""
	case l.InSummary:
		l.addSummaryLine(line)
	}
	return false
}

// IsAtSummaryTitle reports whether the last line was the title of a summary.
func (l *VerifyLog) IsAtSummaryTitle() bool { return l.InSummary && l.result == "" }

// addSummaryLine records a line of the summary section. The summary gives the remedy for the worst
// error, which may appear nowhere else in the log, so that remedy is copied to the matching row.
func (l *VerifyLog) addSummaryLine(line string) {
	l.Summary = append(l.Summary, strings.TrimSpace(line))
	l.result = cmp.Or(l.result, strings.TrimSpace(line))
	if worst, ok := strings.CutPrefix(line, VerifyWorstPrefix); ok {
		l.worst = worst
	}
	advice, ok := strings.CutPrefix(line, VerifyAdvicePrefix)
	for i, r := range l.Rows {
		if ok && r.Remedy == "" && r.Describe() == l.worst {
			l.Rows[i].Remedy = advice
		}
	}
}

// Describe formats r as "OBJECT NAME: TEXT", the form in which the summary cites the worst error.
func (r VerifyRow) Describe() string {
	return strings.TrimSpace(strings.TrimSuffix(r.Object+" "+r.Name, " None")) + ": " + r.Text
}

// ParseVerifyLog reconstructs the findings and the summary from the log of a verify job that stored no
// findings. If the job made repairs, the list also includes the errors that were fixed; the job's
// result tells whether any remain.
func ParseVerifyLog(lines []string) (list finding.List) {
	var log VerifyLog
	for _, line := range lines {
		log.AddLine(line)
	}
	for _, r := range log.Rows {
		list = append(list, r.AsFinding())
	}
	if log.result != "" {
		list = append(list, MakeVerifySummary(log.result))
	}
	return list
}

// MakeVerifySummary returns the first line of a summary as a finding.
func MakeVerifySummary(line string) finding.Finding {
	return finding.Finding{Code: CodeVerifySummary, Severity: finding.OK, Advisory: true, Text: strings.TrimSuffix(line, ".")}
}
