// Package textform writes and parses the fixed text formats that are used in RPC, in the remote API and
// in job logs. Some stored jobs have their findings only in these formats. The current release also
// parses some of its own output, such as the rows of verify and the line "effective on ...". The
// formats are therefore part of the protocol and must not be reworded, or a master or command could
// falsely report success.
//
// No other package may base a decision on the wording of a message; tests/floors checks that.
package textform

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"rolekey/internal/report/fault"
	"rolekey/internal/report/finding"
)

// FormatRemedies joins remedies into a single line, the format of the "remedy" fields in the released
// JSON interfaces.
func FormatRemedies(remedies []finding.Remedy) string {
	var parts []string
	for len(remedies) > 0 {
		r, rest := finding.JoinNodes(remedies, finding.MaxNamed)
		if len(remedies)-len(rest) <= finding.MaxNamed {
			r, rest = remedies[0], remedies[1:]
		}

		part := r.Command + r.Advice
		if use := r.DescribeUse(); use != "" {
			part = use + ": " + part
		}
		parts = append(parts, part)
		remedies = rest
	}
	return strings.Join(parts, "; ")
}

// The following formats are used in the nodes' RPC replies.

// Fixed phrases in the nodes' replies.
const (
	NodeUnfinished   = "apply: not finished yet"
	NodeSSHDPrefix   = "sshd: "
	NodeSSHDTrial    = "authorized_keys stays in use until noded has tested that sshd asks it"
	NodeRemedyPrefix = ". Remedy: "
	NodeSymbolicLink = " is a symbolic link"
	LoginHostKey     = "host key"
	LoginNoCommand   = "no command runs"
	LoginTooSlow     = "sshd answers too slowly"
	LoginBlocked     = "sshd blocks this client"
	UnitDue          = "it is due"
	UnexpectedStatus = "unexpected answer with status %d"
)

// ackPrefixes gives, by fault code, the prefix of the fault's text when a node acknowledges a map. A
// node with one of these faults still enforces the map. If a fault prevents enforcement, its text must
// begin with "apply" instead.
var ackPrefixes = map[fault.Code]string{
	fault.MapUnsaved: "current: ", fault.ChainUnsaved: "chain: ", fault.RosterUnsaved: "roster: ",
	fault.NotDerived: "derive: ", fault.SSHDRefuses: NodeSSHDPrefix,
}

// FormatAckProblems converts faults into the strings of the "problems" field, which a node sends when
// it acknowledges a map.
func FormatAckProblems(faults fault.List) (problems []string) {
	for _, f := range faults {
		switch f.Code {
		case fault.Unfinished:
			f.Text = NodeUnfinished
		case fault.SSHDTrial:
			f.Text = NodeSSHDTrial
		case fault.SSHDSetup:
		default:
			f.Text = cmp.Or(ackPrefixes[f.Code], "apply: ") + f.Text
		}
		problems = append(problems, f.Text)
	}
	return problems
}

// FormatBlockProblems converts faults into the strings of the "block_problems" field of a node's state,
// which says why sshd may not accept the cluster's keys.
func FormatBlockProblems(faults fault.List) (problems []string) {
	for _, f := range faults {
		if command := f.FormatKeyChange(); command != "" {
			f.Text += NodeRemedyPrefix + command
		}
		problems = append(problems, f.Text)
	}
	return problems
}

// unlockersPrefix begins the line that "gnt-cluster unlock --sealed '*'" prints to standard error.
const unlockersPrefix = "These can unlock this node: "

// FormatUnlockers returns the line with which a candidate names the people who can unlock it.
func FormatUnlockers(names []string) string { return unlockersPrefix + strings.Join(names, ", ") }

// ParseUnlockers returns the list of names from the line of FormatUnlockers in text, or "" if text has
// no such line.
func ParseUnlockers(text string) string {
	_, rest, _ := strings.Cut(text, unlockersPrefix)
	names, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(names)
}

// The following formats are used in the logs and results of jobs.

// FormatJobLine formats finding f as a line of a job's log. The line is marked as a notice or a
// warning. Commands keep warnings on the screen, and print them even to a pipe. The given text normally
// serves as the description, but findings about promotions and lost files have a fixed wording.
//
// If f mentions people, their names come first. That lets MentionsPerson recognize the line in every
// release, even if the line is truncated or the job stores no findings.
func FormatJobLine(f finding.Finding, text string) string {
	mark := " - WARNING: "
	if f.Advisory && f.Severity.Rank() <= finding.Busy.Rank() {
		mark = " - NOTICE: "
	}

	if people := f.ListPeople(); len(people) > 0 {
		return mark + FormatIncompletePerson(strings.Join(people, ", ")) + ": " + text
	}
	if f.Code == CodePromotion {
		return mark + f.Text
	}
	if f.Code == "lost-files" { // commands recognize this wording and ask for confirmation
		return mark + "With this change, node " + strings.Join(f.ListNames(finding.KindNode), ", ") + " " + f.Text + ": " + strings.Join(f.ListDetails(), "; ")
	}
	return mark + text
}

// FormatIncompletePerson returns the value that represents a person in the "incomplete" field of a
// job's result.
func FormatIncompletePerson(name string) string { return "person " + name }

// IsIncompletePerson reports whether a value from the "incomplete" field of a job's result represents a
// person.
func IsIncompletePerson(value string) bool {
	return strings.HasPrefix(value, FormatIncompletePerson(""))
}

// FormatCanceledBy returns the log line for a job that was canceled by the revocation job with the
// given ID. Masters recognize such canceled jobs by this line.
func FormatCanceledBy(revocation int64) string {
	return fmt.Sprintf(" - WARNING: Job %d, a revocation by root on the master, has canceled this job", revocation)
}

// FormatPropagation returns the beginning of the progress line that says on how many nodes a change has
// taken effect.
func FormatPropagation(done, all int) string {
	return fmt.Sprintf("effective on %d of %d nodes", done, all)
}

// FormatLateNode returns the clause that is appended to an "effective on ..." progress line for a node
// that has not applied the change.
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

// MentionsPerson reports whether a log line matches one of the known message formats that contain a
// person's name.
func MentionsPerson(line string) bool { return personPhrases().MatchString(line) }

// ReplaceLineText replaces the message of a log line with text. It keeps the line's severity and error
// code, which programs use to count findings.
func ReplaceLineText(line, text string) string {
	prefix := severityAndCode().FindString(line)
	if strings.HasSuffix(prefix, ":") { // the --error-codes format also needs an object type and name
		prefix += "administrator:None:"
	}
	return prefix + text
}

// TrimNotePrefix removes the "warning: " prefix from a note in an engine.Propagation, which is the result
// of sending a map to the nodes.
func TrimNotePrefix(note string) string { return strings.TrimPrefix(note, "warning: ") }

// IsExitCodeReason reports whether reason, a node's explanation for a failed hook, is just the script's
// nonzero exit code.
func IsExitCodeReason(reason string) bool { return strings.HasPrefix(reason, "exit code") }

// ParseJobLine converts a warning or notice line of a job's log into a finding, and returns false for
// other lines. The finding is always advisory, because only the job's results determine whether the
// change is incomplete.
func ParseJobLine(line string) (finding.Finding, bool) {
	if text, ok := strings.CutPrefix(line, " - NOTICE: "); ok {
		return parseNotice(text), true
	}
	text, ok := strings.CutPrefix(line, " - WARNING: ")
	f := finding.Finding{Code: "warning", Severity: finding.Warning, Text: text, Advisory: true}
	if strings.HasPrefix(text, "With this change, node ") {
		f.Code = "lost-files"
	}
	return f, ok
}

// ParseResultLine reports whether a line of a job's log is output for the user, such as the plan of a
// dry run, rather than progress or a finding. It returns the line without its leading dash.
func ParseResultLine(line string) (string, bool) {
	ok := strings.HasPrefix(line, " - RESULT: ") || strings.HasPrefix(line, " - INFO: Dry run: ") || strings.HasPrefix(line, "warning: ")
	return strings.TrimPrefix(line, " - "), ok
}

// ParsePropagation reports whether line is an "effective on N of M nodes" progress line. If so, it also
// returns the line's list of offline nodes, which may be empty.
func ParsePropagation(line string) (offline string, ok bool) {
	if !strings.HasPrefix(line, "effective on ") {
		return "", false
	}
	_, rest, _ := strings.Cut(line, "; ")
	if rest, ok = strings.CutPrefix(rest, "offline and not counted: "); ok {
		offline, _, _ = strings.Cut(rest, "; ")
	}
	return offline, true
}

// WholeCluster appears in the "incomplete" field of a job's result if the unfinished work does not
// belong to any single node.
const WholeCluster = "the cluster"

// ParseIncomplete parses a value from the "incomplete" field of a job's result. For a person or a node
// it returns a subject, and for "N more nodes" it returns N as omitted. For WholeCluster both results
// are zero.
func ParseIncomplete(value string) (subject finding.Subject, omitted int) {
	if name, ok := strings.CutPrefix(value, FormatIncompletePerson("")); ok {
		return finding.Subject{Kind: finding.KindPerson, Name: name}, 0
	}
	if count, ok := strings.CutSuffix(value, " more nodes"); ok || value == WholeCluster {
		omitted, _ = strconv.Atoi(count) // 0 if count is not a number, as for WholeCluster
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

// IsTeamOutdated reports whether the error text says that a planned change was refused because the list
// of administrators has changed since it was planned.
func IsTeamOutdated(text string) bool {
	return strings.Contains(text, "the list of administrators has changed since the plan was made")
}

// IsAlreadyMaster reports whether the error text says that a failover was refused because its target is
// already the master.
func IsAlreadyMaster(text string) bool { return strings.HasSuffix(text, "is already the master") }

// The following formats are used in the errors of commands, and in the calls of "rolekey ganeti".

// obstacleSeparator separates the problem from its remedy when a Ganeti node reports why Rolekey cannot
// adopt it.
const obstacleSeparator = "; remedy: "

// FormatObstacle joins the description of a problem and its remedy into one line. It is for problems
// that keep Rolekey from adopting a Ganeti node. The remedy may be empty.
func FormatObstacle(text, remedy string) string {
	return strings.TrimSuffix(text+obstacleSeparator+remedy, obstacleSeparator)
}

// ParseObstacle is the inverse of FormatObstacle.
func ParseObstacle(line string) (text, remedy string) {
	text, remedy, _ = strings.Cut(line, obstacleSeparator)
	return text, remedy
}

// DropJobHint returns the error of a job without its hint.
func DropJobHint(jobError string) string {
	message, _, _ := strings.Cut(jobError, "\nhint: ")
	return message
}

// IsGanetiSyncActor reports whether actor, the recorded submitter of a job, is "rolekey ganeti sync".
func IsGanetiSyncActor(actor string) bool { return strings.HasPrefix(actor, "ganeti sync") }
