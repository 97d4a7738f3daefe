package jobresult

import (
	"regexp"
	"slices"
	"sync"
	"time"

	"rolekey/internal/report/textform"
	"rolekey/tools/console"
)

// IsKeptForEnd reports whether a line of a job's log or progress should be held back while the job
// runs, because Render reports it at the end. That applies to warnings, notices, results and the count
// of updated nodes, which are recognized by their first words.
func IsKeptForEnd(line string) bool {
	_, isFinding := textform.ParseJobLine(line)
	_, isResult := textform.ParseResultLine(line)
	_, isSpread := textform.ParsePropagation(line)
	return isFinding || isResult || isSpread
}

func (j *Job) listResultLines() (lines []string) {
	for _, line := range dropRepeats(j.Log) {
		if text, ok := textform.ParseResultLine(line); ok {
			lines = append(lines, text)
		}
	}
	return lines
}

// describeNodeCount searches the job's progress for the latest count of the nodes that have applied the
// change. It returns that line, or "" if there is none. If omitsCount is set, the result only lists the
// offline nodes from that line, and is "" if no node other than changedNode is offline.
func (j *Job) describeNodeCount(omitsCount bool, changedNode string) string {
	for _, p := range slices.Backward(j.Progress) {
		switch offline, ok := textform.ParsePropagation(p.Text); {
		case !ok:
		case !omitsCount:
			return LocalizeTimes(p.Text)
		case offline != "" && offline != changedNode:
			return "Nodes that are offline and not counted: " + offline
		default:
			return ""
		}
	}
	return ""
}

var utcTime = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ`) })

// LocalizeTimes replaces the RFC 3339 UTC timestamps in a job's progress line with local times,
// formatted by console.FormatTime.
func LocalizeTimes(line string) string {
	return utcTime().ReplaceAllStringFunc(line, func(text string) string {
		if t, err := time.Parse(time.RFC3339, text); err == nil {
			return console.FormatTime(t)
		}
		return text
	})
}
