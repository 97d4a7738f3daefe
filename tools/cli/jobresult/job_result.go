// Package jobresult produces a command's final output and exit code. [Render] turns the findings of a job,
// or of an operation without a job, into text, JSON and an exit code. It prints nothing and calls no
// daemon.
//
// A finding that is not advisory is called open: it means that the change is incomplete. The exit code
// is [ExitOpen] if any finding is open, whatever its code or text, so this also works for a newer
// master's findings that this release does not know. The text may merge or hide findings, but the JSON
// and the exit code are derived from all of them.
//
// # Where sentences are parsed
//
// A job's log and progress are plain text, in formats that cannot change because released commands
// parse them. This package parses them too:
//
//   - For every job, progress.go recognizes the node count "effective on ..." and
//     result lines, such as the plan of a dry run, because the job has no field for either. It also
//     recognizes warnings, which the master both logs and stores as findings, so that they are
//     printed only once.
//   - If a job stores no findings or was canceled, [Job.ListFindings] takes its warnings from the
//     log. They are advisory, but one of them, [CodeLostFiles], makes a command prompt the user.
//   - Each value of the job result "incomplete" is parsed to find out whether it is a node, a person
//     or a count. The resulting finding is open in all three cases.
//
// None of this parsing affects the exit code.
package jobresult

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/tools/console"
)

// ExitOpen is the exit code of a command that succeeded but whose change is not complete, for example
// because a node has not applied it yet.
const ExitOpen = 3

// View selects which of a job's findings the text output shows. It affects neither the JSON nor the
// exit code.
type View int

// The values of View.
const (
	ShowAll View = iota
	// ShowAfterLog is for commands that have already printed the job's log. It shows only non-advisory
	// findings and findings about remaining access.
	ShowAfterLog
	// ShowOpen shows only non-advisory findings, which mean that the change is incomplete.
	ShowOpen
)

// Ending is the input of Render: it describes what a command has done and how to present that. The JSON
// and the exit code reflect the findings in Job, Findings and Printed. The text omits the findings in
// Printed.
type Ending struct {
	Job      Job          // empty for an operation without a job
	Findings finding.List // findings that come from the command rather than from the job
	Printed  finding.List // findings that the command has already printed itself
	// JSON is the value to print for --json, or nil if there is none. It must encode as an object, to
	// which Render adds the key "findings".
	JSON any

	// Result is a one-line summary of what was done. It is empty if the command has already written
	// that to standard output. The lines in Details are printed after it.
	Result  string
	Details []string
	Quiet   bool // print Result only on a terminal, unless the change is incomplete

	// Verdict is the sentence that is appended to Result if the change is incomplete. If Verdict is
	// empty, the sentence is derived from the findings.
	Verdict string

	Nodes int // number of nodes in the cluster, or 0 if unknown

	View   View
	DryRun bool
	Failed bool // the command will report an error, which replaces Verdict and the exit code

	AsJSON      bool // the command prints JSON, from which a script reads the findings
	IsTerminal  bool // the text goes to a terminal, so findings may be merged and shortened
	ChangesNode bool // the job modifies, removes or adds a node (used by mayAbridge)
}

// Line is a line for standard error.
type Line struct {
	Text string
	// IsNote marks an informational line that must be printed only on a terminal, because cron and
	// monitoring treat any output as a failure.
	IsNote bool
}

// Output is what a command prints and returns.
type Output struct {
	Lines    []Line
	JSON     json.RawMessage // output for --json; nil if Ending.JSON is nil
	ExitCode int
}

// Render builds a command's final text, JSON and exit code from e. The text has a one-line result,
// followed by the findings, grouped so that each cause appears once.
func Render(e Ending, reader finding.Reader) (out Output, err error) {
	list := append(e.Job.ListFindings(), e.Findings...)
	all := append(slices.Clone(list), e.Printed...)
	if all.LeavesOpen() {
		out.ExitCode = ExitOpen
	}
	out.Lines = e.formatText(slices.DeleteFunc(list, e.View.hidesFinding), all, reader)
	if e.JSON != nil {
		out.JSON, err = e.encodeJSON(all)
	}
	return out, err
}

// hidesFinding reports whether the text output omits f in the view v. Only advisory findings are ever
// hidden.
func (v View) hidesFinding(f finding.Finding) bool {
	isLogged := !isRemainingAccess(f) || hasReason(f, remaining.KnownRoot)
	isPrinted := v == ShowAfterLog && isLogged
	return f.Advisory && (v == ShowOpen || isPrinted)
}

// encodeJSON encodes e.JSON and appends list to the object under the key "findings". It preserves the
// order of the existing keys.
func (e Ending) encodeJSON(list finding.List) (json.RawMessage, error) {
	var b bytes.Buffer
	if err := console.WriteJSON(&b, e.JSON); err != nil {
		return nil, fmt.Errorf("print JSON: %w", err)
	}

	members, isObject := bytes.CutSuffix(b.Bytes(), []byte("}\n"))
	if !isObject {
		return nil, fmt.Errorf("print JSON: %T is no object", e.JSON)
	}
	b.Truncate(len(members))
	if len(members) > len("{") {
		b.WriteByte(',')
	}

	b.WriteString(`"findings":`)
	if err := console.WriteJSON(&b, list); err != nil {
		return nil, fmt.Errorf("print JSON: %w", err)
	}
	return append(b.Bytes(), '}'), nil
}
