package core

import (
	"fmt"
	"io"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/safetext"
	"rolekey/tools/console"
)

// Commands print four kinds of text, with the functions below. Only the format string can produce line
// breaks. Line breaks in the arguments are escaped, because the arguments may come from other nodes.
//
//	function      goes to          without a terminal         with --json
//	PrintData     standard output  printed                    must not be called
//	PrintResult   standard error   printed                    like PrintNote; the JSON has the result
//	PrintWarning  standard error   printed                    printed
//	PrintNote     standard error   only if the command fails  same as without --json

// PrintData prints the data that a command returns.
func (a *App) PrintData(format string, args ...any) {
	fmt.Fprintf(a.Out, format+"\n", safetext.Args(args)...)
}

// PrintResult prints to standard error what a command has done, or would do in a dry run. Use it where
// the exit code alone does not tell the user enough.
func (a *App) PrintResult(format string, args ...any) {
	if a.AsJSON {
		a.PrintNote(format, args...)
		return
	}
	printProse(a.Err, format, args)
}

// PrintWarning prints something that the user must know even if the command succeeds, such as a
// security concern or the fact that a result is incomplete.
func (a *App) PrintWarning(format string, args ...any) { printProse(a.Err, format, args) }

// PrintNote prints progress, hints and confirmations. Without a terminal they are buffered, and printed
// only if the command fails or asks a question, because cron and monitoring treat any text on standard
// error as a failure.
func (a *App) PrintNote(format string, args ...any) { printProse(a.Notes, format, args) }

func printProse(w io.Writer, format string, args []any) {
	fmt.Fprintln(w, console.AdaptProse(w, fmt.Sprintf(format, safetext.Args(args)...)))
}

// PrintJSON prints a value as indented JSON.
func (a *App) PrintJSON(v any) error {
	v, err := a.markUnconfirmed(v)
	if err == nil {
		err = console.WriteJSON(a.Out, v)
	}
	if err != nil {
		return fmt.Errorf("print JSON: %w", err)
	}
	return nil
}

// PrintTable prints the requested columns of a table.
func PrintTable[T any](a *App, t *console.Table[T], rows []T) error {
	columns, err := t.SelectColumns(a.AsJSON)
	if err != nil {
		return err
	}
	return PrintColumns(a, t.Format, columns, rows)
}

// PrintColumns prints rows as text, or as JSON with --json.
func PrintColumns[T any](a *App, f console.Format, columns []console.Column[T], rows []T) error {
	if !a.AsJSON {
		return console.WriteRows(a.Out, f, columns, rows)
	}
	objects, err := console.EncodeRows(columns, rows)
	if err != nil {
		return err
	}
	return a.PrintJSON(objects)
}

// WantsOverview reports whether a table may use columns chosen for human readers: the output is a
// terminal, and neither JSON nor a custom format was requested. Otherwise the default columns must
// stay, because scripts rely on them.
func (a *App) WantsOverview(f console.Format) bool {
	return !a.AsJSON && !f.IsCustom() && console.IsTerminal(a.Out)
}

// IsInteractive reports whether standard error is a terminal.
func (a *App) IsInteractive() bool { return console.IsTerminal(a.Err) }

// ShowWait shows on a terminal what the command is waiting for, until stop is called.
func (a *App) ShowWait(what string) (stop func()) { return console.NewScreen(a.Notes).ShowWait(what) }

// SelectRawOutput returns the writer through which the output of programs run on nodes goes to standard
// output. It escapes control characters on a terminal, and leaves the data unchanged in a pipe or a
// file.
func (a *App) SelectRawOutput() io.Writer {
	if console.IsTerminal(a.Out) {
		return a.Out
	}
	return safetext.Plain(a.Out)
}

// ToStrings converts names to strings.
func ToStrings[T ~string](list []T) []string {
	out := make([]string, len(list))
	for i, s := range list {
		out[i] = string(s)
	}
	return out
}

// LocalizeTime converts an RFC 3339 time from a job's result to a human-readable form. Any other text
// is returned unchanged.
func LocalizeTime(text string) string {
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return console.FormatTime(t)
	}
	return text
}

// OrNone returns v, or "none" if v is nil or the empty string.
func OrNone(v any) any {
	if v == nil || v == "" {
		return "none"
	}
	return v
}

// ListNames prints a warning that consists of the given label and names. It prints nothing if there are
// no names.
func (a *App) ListNames(what string, names []cluster.Name) {
	if len(names) > 0 {
		a.PrintWarning("%s %s", what, strings.Join(ToStrings(names), ", "))
	}
}
