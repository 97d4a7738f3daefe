package jobend

import (
	"regexp"
	"slices"
	"sync"
	"time"

	"rolekey/internal/finding/textform"
	"rolekey/tools/internal/output"
)

// IsKeptForEnd reports whether a line of a job's log or progress is a warning, a notice, a result or
// a count of nodes. Render reports those, so a command does not print them while its job runs.
// They are recognized by their first words.
func IsKeptForEnd(line string) bool {
	_, isFinding := textform.ParseJobLine(line)
	_, isResult := textform.ParseResultLine(line)
	_, isSpread := textform.ParseSpread(line)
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

// describeNodeCount returns the last line of progress that counts the nodes which have the change,
// or "". With omitsCount, it returns only the offline nodes, which it parses from that line.
func (j *Job) describeNodeCount(omitsCount bool) string {
	for _, p := range slices.Backward(j.Progress) {
		switch offline, ok := textform.ParseSpread(p.Text); {
		case !ok:
		case !omitsCount:
			return LocalizeTimes(p.Text)
		case offline != "":
			return "Nodes that are offline and not counted: " + offline
		default:
			return ""
		}
	}
	return ""
}

var utcTime = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ`) })

// LocalizeTimes converts the times in a line of progress to the format of commands.
func LocalizeTimes(line string) string {
	return utcTime().ReplaceAllStringFunc(line, func(text string) string {
		if t, err := time.Parse(time.RFC3339, text); err == nil {
			return output.FormatTime(t)
		}
		return text
	})
}
