// Package textform writes and parses the fixed forms of text in RPC, in the remote API and in the
// logs of jobs. Releases up to 0.3.0 exchange findings only in these forms, and the current release
// parses some of its own, too, such as the rows of verify and the line "effective on ...". So the
// forms are protocol, and must not be reworded: a master or command could report a false success.
//
// No other package decides by the wording of a message; tests/floors checks that.
package textform

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"rolekey/internal/finding"
	"rolekey/internal/finding/fault"
)

// FormatRemedies returns remedies as the one line that the released members named "remedy" hold.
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

// The answers of nodes.

// Parts of a node's answers.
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

// ackPrefixes begin the problems that leave a map enforced. All others must begin with "apply".
var ackPrefixes = map[fault.Code]string{
	fault.MapUnsaved: "current: ", fault.ChainUnsaved: "chain: ", fault.RosterUnsaved: "roster: ",
	fault.NotDerived: "derive: ", fault.SSHDRefuses: NodeSSHDPrefix,
}

// FormatAckProblems returns the member "problems" of an acknowledgement.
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

// ParseAckProblem reads one of these problems.
func ParseAckProblem(text string) fault.Fault {
	for code, prefix := range ackPrefixes {
		if rest, ok := strings.CutPrefix(text, prefix); ok {
			return fault.Fault{Code: code, Text: rest}
		}
	}
	switch {
	case text == NodeUnfinished:
		return fault.Fault{Code: fault.Unfinished, Text: text}
	case strings.HasPrefix(text, "apply"):
		return fault.Fault{Code: fault.NotApplied, Text: strings.TrimPrefix(text, "apply: ")}
	case text == NodeSSHDTrial:
		return fault.Fault{Code: fault.SSHDTrial, Text: text}
	}
	return fault.Fault{Code: fault.SSHDSetup, Text: text}
}

// FormatBlockProblems returns the member "block_problems" of a node's state.
func FormatBlockProblems(faults fault.List) (problems []string) {
	for _, f := range faults {
		if command := f.FormatKeyChange(); command != "" {
			f.Text += NodeRemedyPrefix + command
		}
		problems = append(problems, f.Text)
	}
	return problems
}

// ParseBlockProblem reads one of these problems. Any other remedy than a change of the keys stays text.
func ParseBlockProblem(problem string) fault.Fault {
	text, remedy, _ := strings.Cut(problem, NodeRemedyPrefix)
	keyType, bits, _ := strings.Cut(strings.TrimPrefix(remedy, "gnt-cluster modify --ssh-key-type="), " --ssh-key-bits=")
	f := fault.Fault{Code: fault.LoginRefused, Text: text, KeyType: keyType}
	f.KeyBits, _ = strconv.Atoi(bits)
	if remedy == "" || f.FormatKeyChange() != remedy {
		f = fault.Fault{Code: fault.LoginRefused, Text: problem}
	}
	if strings.Contains(text, "MaxSessions") {
		f.Code = fault.NoCommand
	}
	return f
}

// ParseModeProblem reads an item of the member "modes" of a node's facts.
func ParseModeProblem(text string) fault.Fault {
	if strings.HasSuffix(text, NodeSymbolicLink) {
		return fault.Fault{Code: fault.SymbolicLink, Text: text}
	}
	return fault.Fault{Code: fault.WrongMode, Text: text}
}

// ParseLoginError reads the error of a login. NoCommand is first, because it quotes a shell's output.
func ParseLoginError(text string) fault.Code {
	for _, f := range (fault.List{
		{Code: fault.NoCommand, Text: LoginNoCommand},
		{Code: fault.TooSlow, Text: LoginTooSlow},
		{Code: fault.Blocked, Text: LoginBlocked},
		{Code: fault.UnknownHostKey, Text: LoginHostKey},
		{Code: fault.LoginRefused, Text: "unable to authenticate"},
		{Code: fault.LoginRefused, Text: "handshake failed: EOF"},
	}) {
		if strings.Contains(text, f.Text) {
			return f.Code
		}
	}
	return fault.Unreachable
}

// IsUnknownLocalCall reports whether an older daemon does not know a call on its socket.
func IsUnknownLocalCall(err error) bool {
	return strings.Contains(err.Error(), fmt.Sprintf(UnexpectedStatus, 404))
}

// IsUnitDue reports whether the problem of a unit says that its reload has not failed.
func IsUnitDue(problem string) bool { return problem == UnitDue }

// The logs and results of jobs.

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
	if f.Code == CodePromotion {
		return mark + f.Text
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

// ParseJobLine returns the warning or notice in a line of a job's log. It is advisory, because
// only the job's results say what is open.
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

// The log of verify.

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
		l.InSummary = line == VerifySummaryTitle
		l.result = ""
	case l.InSummary:
		l.addSummaryLine(line)
	}
	return false
}

// IsAtSummaryTitle reports whether the last line was the title of a summary.
func (l *VerifyLog) IsAtSummaryTitle() bool { return l.InSummary && l.result == "" }

// addSummaryLine also gives the worst row its remedy, which a log may have nowhere else.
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

// Errors of commands, and the calls of rolekey ganeti.

// IsUnknownPath reports whether a message of the remote API says that its release lacks a path.
func IsUnknownPath(message string) bool { return message == "Not Found" }

// IsUnknownCommand reports whether the program rolekey has said that its release lacks a command.
func IsUnknownCommand(said, command string) bool {
	return strings.Contains(said, `unknown command "`+command+`"`)
}

// obstacleSeparator separates the text from the remedy in what a node of Ganeti answers to an adoption.
const obstacleSeparator = "; remedy: "

// FormatObstacle returns a text and its remedy, which may be empty, as one line.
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

// IsGanetiSyncActor reports whether rolekey ganeti sync has submitted a job with this actor.
func IsGanetiSyncActor(actor string) bool { return strings.HasPrefix(actor, "ganeti sync") }
