package cli

import (
	"fmt"
	"io"
	"time"

	"rolekey/internal/safetext"
	"rolekey/tools/internal/output"
)

// Commands print four kinds of text. Only the format can contain line breaks; those in the
// arguments are escaped, because they may come from other nodes.
//
//	function      goes to          without a terminal         with --json
//	printData     standard output  printed                    must not be called
//	printResult   standard error   printed                    like a note: the JSON has the result
//	printWarning  standard error   printed                    printed
//	printNote     standard error   only if the command fails  the same

// printData prints the data that a command returns.
func (a *app) printData(format string, args ...any) { printLine(a.out, format, args) }

// printResult prints what a command has done or would do, if the exit code does not say all of it.
func (a *app) printResult(format string, args ...any) {
	if a.asJSON {
		a.printNote(format, args...)
		return
	}
	printLine(a.err, format, args)
}

// printWarning prints what the user must know although the command succeeds: anything that concerns
// security, and that a result is incomplete.
func (a *app) printWarning(format string, args ...any) { printLine(a.err, format, args) }

// printNote prints progress, hints and confirmations. Scripts do not get them, because cron and monitoring treat
// any text on standard error as a failure.
func (a *app) printNote(format string, args ...any) { printLine(a.notes, format, args) }

func printLine(w io.Writer, format string, args []any) {
	fmt.Fprintf(w, format+"\n", safetext.Args(args)...)
}

// printJSON prints a value as indented JSON.
func (a *app) printJSON(v any) error {
	v, err := a.markUnconfirmed(v)
	if err == nil {
		err = output.WriteJSON(a.out, v)
	}
	if err != nil {
		return fmt.Errorf("print JSON: %w", err)
	}
	return nil
}

// printTable prints the requested columns of a table.
func printTable[T any](a *app, t *output.Table[T], rows []T) error {
	columns, err := t.SelectColumns(a.asJSON)
	if err != nil {
		return err
	}
	return printColumns(a, t.Format, columns, rows)
}

// printColumns prints rows as text, or as JSON with --json.
func printColumns[T any](a *app, f output.Format, columns []output.Column[T], rows []T) error {
	if !a.asJSON {
		return output.WriteRows(a.out, f, columns, rows)
	}
	objects, err := output.EncodeRows(columns, rows)
	if err != nil {
		return err
	}
	return a.printJSON(objects)
}

// isInteractive reports whether standard error is a terminal.
func (a *app) isInteractive() bool { return output.IsTerminal(a.err) }

// showWait shows on a terminal what the command is waiting for, until stop is called.
func (a *app) showWait(what string) (stop func()) { return output.NewScreen(a.notes).ShowWait(what) }

// formatBound formats the time at which a node's trust expires.
func formatBound(t *time.Time) string { return output.FormatTimeOr(t, "no bound") }

// selectRawOutput returns standard output for the output of programs on nodes. On a terminal it is
// escaped. In a pipe or a file it is unchanged.
func (a *app) selectRawOutput() io.Writer {
	if output.IsTerminal(a.out) {
		return a.out
	}
	return safetext.Plain(a.out)
}

// yesNo formats a switch.
func yesNo(b bool) string {
	if b {
		return "True"
	}
	return "False"
}

func toStrings[T ~string](list []T) []string {
	out := make([]string, len(list))
	for i, s := range list {
		out[i] = string(s)
	}
	return out
}
