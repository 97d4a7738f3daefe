// Package jobend decides how a command ends. Render turns the findings of a job, or of an operation
// without a job, into text, JSON and an exit code.
//
// The exit code depends only on whether a finding is advisory. So a finding with an unknown code
// counts and is displayed, and no wording changes a decision.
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

// Ending is what a command has done.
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
	Nodes   int // of the cluster; 0: not known

	View   View
	DryRun bool
	Failed bool // an error follows, which replaces the verdict and the exit code

	IsTerminal bool // a person reads the text: see condenseDownNodes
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

func (v View) hidesFinding(f finding.Finding) bool {
	isLogged := !isRemainingAccess(f) || hasReason(f, remaining.KnownRoot)
	return f.Advisory && (v == ShowOpen || v == ShowAfterLog && isLogged)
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
	if b.Truncate(len(members)); len(members) > len("{") {
		b.WriteByte(',')
	}
	b.WriteString(`"findings":`)
	if err := output.WriteJSON(&b, list); err != nil {
		return nil, fmt.Errorf("print JSON: %w", err)
	}
	return append(b.Bytes(), '}'), nil
}
