// Package jobend decides how a command ends. [Render] turns the findings of a job, or of an operation
// without a job, into text, JSON and an exit code. It prints nothing and calls no daemon.
//
// A finding is open unless it is advisory. The exit code is [ExitOpen] if any finding is open,
// whatever its code or text, so a finding of a newer master counts although this release does not
// know it. The text may merge or hide findings; the JSON and the exit code are derived from all.
//
// # Where sentences are parsed
//
// A job's log and progress are plain text, in forms that cannot change because released commands
// parse them. This package parses them too:
//
//   - With every master, progress.go recognizes the count "effective on ..." and lines of results,
//     such as the plan of a dry run, because the job has no field for either. It also recognizes
//     warnings, which the master both logs and stores as findings, so that they are printed once.
//   - If a job stores no findings or was canceled, [Job.ListFindings] takes its warnings from the
//     log. They are advisory, but one of them, [CodeLostFiles], makes a command ask the user.
//   - A value of the result "incomplete" is parsed to tell a node from a person or a count. It is
//     open in each case.
//
// None of this parsing affects the exit code.
package jobend

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"rolekey/internal/finding"
	"rolekey/internal/remaining"
	"rolekey/tools/internal/output"
)

// ExitOpen is the exit code of a command that has succeeded, but leaves something open.
const ExitOpen = 3

// View says how much of a job the text shows. It affects neither JSON nor exit code.
type View int

// The views.
const (
	ShowAll      View = iota
	ShowAfterLog      // the command has printed the job's log: what is open, and remaining access
	ShowOpen          // only what is open
)

// Ending is the input of Render: what a command has done, and how to present it. The findings in Job,
// Findings and Printed all count for the JSON and the exit code. The text omits those in Printed.
type Ending struct {
	Job      Job          // empty for an operation without a job
	Findings finding.List // those of the command itself
	Printed  finding.List // likewise, but the command's own output has them already
	// JSON is an object with the members of --json, except findings. It is nil if there are none.
	JSON any

	// Result says in one line what was done, unless standard output has that. Details follow it.
	Result  string
	Details []string
	Quiet   bool // scripts get the result only if something is open
	// Verdict follows the result if something is open. If it is empty, the findings determine it.
	Verdict string
	Nodes   int // the size of the cluster, or 0 if it is not known

	View   View
	DryRun bool
	Failed bool // an error follows, which replaces the verdict and the exit code

	AsJSON      bool // a script reads the findings in the JSON
	IsTerminal  bool // a person reads the text: see condenseDownNodes
	ChangesNode bool // the job modifies, removes or adds a node: see abridgesFinding
}

// Line is a line for standard error.
type Line struct {
	Text   string
	IsNote bool // only for a terminal: cron and monitoring treat any text as a failure
}

// Output is what a command prints and returns.
type Output struct {
	Lines    []Line
	JSON     json.RawMessage // nil if Ending.JSON is
	ExitCode int
}

// Render returns the end of a command: the result in one line, and then each cause once.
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

// hidesFinding reports whether the text omits f. No view hides an open finding.
func (v View) hidesFinding(f finding.Finding) bool {
	isLogged := !isRemainingAccess(f) || hasReason(f, remaining.KnownRoot)
	isPrinted := v == ShowAfterLog && isLogged
	return f.Advisory && (v == ShowOpen || isPrinted)
}

// encodeJSON appends the member findings to the command's object, and keeps the order of the others.
func (e Ending) encodeJSON(list finding.List) (json.RawMessage, error) {
	var b bytes.Buffer
	if err := output.WriteJSON(&b, e.JSON); err != nil {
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
	if err := output.WriteJSON(&b, list); err != nil {
		return nil, fmt.Errorf("print JSON: %w", err)
	}
	return append(b.Bytes(), '}'), nil
}
