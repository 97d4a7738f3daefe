package legacy

import (
	"strconv"
	"strings"

	"rolekey/internal/finding"
)

// ParseJobLine returns the warning or notice in a line of a job's log. It is advisory, because
// only the job's results say what is open.
func ParseJobLine(line string) (finding.Finding, bool) {
	if text, ok := strings.CutPrefix(line, " - NOTICE: "); ok {
		return finding.Finding{Code: "notice", Severity: finding.OK, Text: text, Advisory: true}, true
	}
	text, ok := strings.CutPrefix(line, " - WARNING: ")
	f := finding.Finding{Code: "warning", Severity: finding.Warning, Text: text, Advisory: true}
	if strings.HasPrefix(text, "With this change, node ") {
		f.Code = "lost-files"
	}
	return f, ok
}

// ParseResultLine returns a line of a job's log that is neither progress nor a finding, such as the
// plan of a dry run.
func ParseResultLine(line string) (string, bool) {
	ok := strings.HasPrefix(line, " - RESULT: ") || strings.HasPrefix(line, " - INFO: Dry run: ") || strings.HasPrefix(line, "warning: ")
	return strings.TrimPrefix(line, " - "), ok
}

// ParseSpread reports whether a line of progress counts the nodes that have a change, and returns
// its list of offline nodes.
func ParseSpread(line string) (offline string, ok bool) {
	if !strings.HasPrefix(line, "effective on ") {
		return "", false
	}
	_, rest, _ := strings.Cut(line, "; ")
	if rest, ok = strings.CutPrefix(rest, "offline and not counted: "); ok {
		offline, _, _ = strings.Cut(rest, "; ")
	}
	return offline, true
}

// WholeCluster is the value of a job's result "incomplete" for what is open on no single node.
const WholeCluster = "the cluster"

// ParseIncomplete returns what a value of that result stands for: a subject, a number of further
// nodes, or neither for WholeCluster.
func ParseIncomplete(value string) (subject finding.Subject, omitted int) {
	if name, ok := strings.CutPrefix(value, FormatIncompletePerson("")); ok {
		return finding.Subject{Kind: finding.KindPerson, Name: name}, 0
	}
	if count, ok := strings.CutSuffix(value, " more nodes"); ok || value == WholeCluster {
		omitted, _ = strconv.Atoi(count) // 0 if it is no number
		return subject, omitted
	}
	return finding.Subject{Kind: finding.KindNode, Name: value}, 0
}

// ParseJobHint returns the hint that follows a message in the error of a job.
func ParseJobHint(jobError, message string) string {
	if rest, ok := strings.CutPrefix(jobError, message); ok {
		return strings.TrimPrefix(strings.TrimSpace(rest), "hint: ")
	}
	return ""
}

// IsTeamOutdated reports whether an error refuses a plan for another list of administrators.
func IsTeamOutdated(text string) bool {
	return strings.Contains(text, "the list of administrators has changed since the plan was made")
}

// IsAlreadyMaster reports whether a conflict refuses a failover to the master.
func IsAlreadyMaster(text string) bool { return strings.HasSuffix(text, "is already the master") }
