package legacy

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"sync"

	"rolekey/internal/finding"
)

// The levels of verify's rows, and the lines around the rows.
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

// The codes of verify's findings of severity OK. The others have its error codes, such as ENODESSH.
const (
	CodeVerifySummary  finding.Code = "verify-summary" // its text is the result in one line
	CodeVerifyNotice   finding.Code = "verify-notice"
	CodeVerifyRepaired finding.Code = "verify-repaired"
)

// VerifyRow is one line of verify's log, and one element of the lists in its JSON.
type VerifyRow struct {
	Level  string `json:"level"`
	Code   string `json:"code"`
	Object string `json:"object"` // such as node
	Name   string `json:"name"`
	Text   string `json:"text"`
	Remedy string `json:"remedy"`
}

// FormatLine returns the row in Ganeti's form, with or without its error code.
func (r VerifyRow) FormatLine(codes bool) string {
	if codes {
		return fmt.Sprintf("  - %s:%s:%s:%s:%s", r.Level, r.Code, r.Object, cmp.Or(r.Name, "None"), r.Text)
	}
	return fmt.Sprintf("  - %s: %s %s: %s", r.Level, r.Object, r.Name, r.Text)
}

// AsFinding returns what the row says. Its remedy is advice, because it mixes commands and prose.
// Even an error is advisory: a verification is complete, whatever it finds.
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

// VerifyLog is what the lines of a verification have said so far.
type VerifyLog struct {
	Rows      []VerifyRow // errors, warnings and repairs
	Summary   []string
	InSummary bool // the last line is the summary's title, or below it

	result, worst string
}

// AddLine parses the next line, and reports whether it is a row.
func (l *VerifyLog) AddLine(line string) bool {
	if m := verifyRowForm().FindStringSubmatch(line); m != nil {
		l.Rows = append(l.Rows, VerifyRow{Level: m[1], Code: m[2], Object: m[3] + m[5], Name: m[4] + m[6], Text: strings.TrimSpace(m[7])})
		return true
	}
	switch remedy, isRemedy := strings.CutPrefix(line, VerifyRemedyPrefix); {
	case isRemedy && len(l.Rows) > 0:
		l.Rows[len(l.Rows)-1].Remedy = remedy
	case strings.HasPrefix(line, VerifySectionPrefix):
		l.InSummary, l.result = line == VerifySummaryTitle, ""
	case l.InSummary:
		l.addSummaryLine(line)
	}
	return false
}

// IsAtSummaryTitle reports whether the last line was the title of a summary.
func (l *VerifyLog) IsAtSummaryTitle() bool { return l.InSummary && l.result == "" }

// addSummaryLine also gives the worst row its remedy, which a log may have nowhere else.
func (l *VerifyLog) addSummaryLine(line string) {
	l.Summary, l.result = append(l.Summary, strings.TrimSpace(line)), cmp.Or(l.result, strings.TrimSpace(line))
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

// Describe returns the row as the summary names the worst one.
func (r VerifyRow) Describe() string {
	return strings.TrimSpace(strings.TrimSuffix(r.Object+" "+r.Name, " None")) + ": " + r.Text
}

// ParseVerifyLog returns the rows and the summary of a verification that stores no findings. After a
// repair they include the errors that it has ended: the job's result says whether any is left.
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
