package legacy

import (
	"fmt"
	"regexp"
	"strings"
	"sync"

	"rolekey/internal/finding"
)

// FormatJobLine returns the line of a job's log for a finding, which text describes. Commands keep
// warnings on the screen and print them in pipes. The line begins with the people, so that
// MentionsPerson recognises it in every release, also if it is cut or the job stores no findings.
func FormatJobLine(f finding.Finding, text string) string {
	mark := " - WARNING: "
	if f.Advisory && f.Severity.Rank() <= finding.Busy.Rank() {
		mark = " - NOTICE: "
	}
	if people := f.ListPeople(); len(people) > 0 {
		return mark + FormatIncompletePerson(strings.Join(people, ", ")) + ": " + text
	}
	if f.Code == "lost-files" { // commands ask before such a change
		return mark + "With this change, node " + strings.Join(f.ListNames(finding.KindNode), ", ") + " " + f.Text + ": " + strings.Join(f.ListDetails(), "; ")
	}
	return mark + text
}

// FormatIncompletePerson returns a person as a value of a job's result "incomplete".
func FormatIncompletePerson(name string) string { return "person " + name }

// IsIncompletePerson reports whether such a value is a person.
func IsIncompletePerson(value string) bool {
	return strings.HasPrefix(value, FormatIncompletePerson(""))
}

// FormatCanceledBy returns the line by which masters know the jobs that a revocation has canceled.
func FormatCanceledBy(revocation int64) string {
	return fmt.Sprintf(" - WARNING: Job %d, a revocation by root on the master, has canceled this job", revocation)
}

// FormatSpread returns the beginning of a line of progress about the nodes that have a change.
func FormatSpread(done, all int) string { return fmt.Sprintf("effective on %d of %d nodes", done, all) }

// FormatLateNode returns what such a line says of one node that does not have it.
func FormatLateNode(node, code, answer, bounds string) string {
	how := "unreachable"
	switch {
	case code != "":
		how = "refuses: " + answer + " (" + code + ")"
	case answer != "":
		how = "answers: " + answer
	}
	return "; " + node + " " + how + ", " + bounds
}

var (
	personPhrases = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^\s*- [A-Z]+:( |[A-Z]+:)(administrator|person|rapi-user)[ :]|administrator '|` +
			`SHA256:.*administrator|administrator.*SHA256:| of (person|rapi-user) |admin (remove|modify|confirm) |noded deny `)
	})
	severityAndCode = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\s*(- [A-Z]+:( |[A-Z0-9_-]+:)|remedy: )`) })
)

// MentionsPerson reports whether a line of a log has one of the forms that name people.
func MentionsPerson(line string) bool { return personPhrases().MatchString(line) }

// ReplaceLineText keeps only the severity and the code of a line, by which programs count findings.
func ReplaceLineText(line, text string) string {
	prefix := severityAndCode().FindString(line)
	if strings.HasSuffix(prefix, ":") { // the form of --error-codes has an object and its name
		prefix += "administrator:None:"
	}
	return prefix + text
}

// TrimNotePrefix returns the text of one of the notes of jobs.Spread.
func TrimNotePrefix(note string) string { return strings.TrimPrefix(note, "warning: ") }

// IsExitCodeReason reports whether a node says of a failed hook only that it exited with an error.
func IsExitCodeReason(reason string) bool { return strings.HasPrefix(reason, "exit code") }
