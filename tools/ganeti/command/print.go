package command

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/internal/report/finding"
	"rolekey/internal/safetext"
	"rolekey/tools/console"
)

// The print functions below keep line breaks only in the format string. Line breaks in the arguments
// are escaped, because the arguments may come from other nodes.

// printData prints a line of the result to standard output. It must not be called with --json.
func (a *app) printData(format string, args ...any) { printLine(a.Out, format, args) }

// printWarning prints a line to standard error.
func (a *app) printWarning(format string, args ...any) { printLine(a.Err, format, args) }

func printLine(w io.Writer, format string, args []any) {
	fmt.Fprintf(w, format+"\n", safetext.Args(args)...)
}

// printFindings prints list to w, merging findings that have the same cause.
func printFindings(w io.Writer, reader finding.Reader, list finding.List) {
	for _, f := range list.GroupByCause() {
		fmt.Fprintln(w, console.AdaptProse(w, strings.Join(reader.FormatLines(f), "\n")))
	}
}

// addJSONFlag adds the flag --json to a command.
func (a *app) addJSONFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&a.asJSON, "json", false, "print the result as JSON")
}

// printJSON prints a value as indented JSON.
func (a *app) printJSON(v any) error {
	if err := console.WriteJSON(a.Out, v); err != nil {
		return fmt.Errorf("print JSON: %w", err)
	}
	return nil
}

// requireConfirmation asks a question on standard error. Every answer except y or yes means no.
func (a *app) requireConfirmation(question string) error {
	if !console.AskQuestion(a.In, a.Err, question) {
		return console.ErrDeclined
	}

	return nil
}
