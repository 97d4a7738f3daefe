package core

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/masterd/query"
	"rolekey/tools/console"
)

// ListOptions holds the fields and flags of a list command, which prints rows in the same way as Ganeti's
// list commands.
type ListOptions[T any] struct {
	Table    *query.Table[T]
	Defaults []string // default fields of the text output
	Object   []string // default fields of the JSON output
	format   console.Format
	verbose  bool
	Filter   string
	Units    UnitFlag

	// Readable maps field names to functions that format the field's value for human readers. Set it
	// only if the output is a terminal, because scripts rely on the format of earlier releases.
	Readable map[string]func(T) string

	// Overview, if set, replaces the default columns on a terminal, unless the user asks for JSON or a
	// custom format.
	Overview []console.Column[T]
}

// AddFlags adds the flags to a command.
func (l *ListOptions[T]) AddFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVarP(&l.Filter, "filter", "F", "", "list only what matches this filter; list-fields shows the fields")
	f.BoolVarP(&l.verbose, "verbose", "v", false, "print (offline), (nodata), (unavail) and (unknown) instead of *, ?, - and ??")
	l.format.AddFlags(cmd, l.Table.Names())
}

// selectColumns returns the requested columns, and the names of unknown ones.
func (l *ListOptions[T]) selectColumns(defaults []string) (columns []console.Column[T], unknown []string) {
	for _, name := range l.format.SelectFields(defaults) {
		f, ok := l.Table.Find(name)
		if !ok {
			unknown = append(unknown, name)
		}

		columns = append(columns, console.Column[T]{
			Name:  f.Name,
			Title: f.Title,
			Value: func(row T) any { return f.Cell(row).Value },
			Text:  func(row T) string { return l.formatField(f, row) },
		})
	}
	return columns, unknown
}

func (l *ListOptions[T]) formatField(f query.Field[T], row T) string {
	cell := l.Units.FormatSize(f.Cell(row), f.MiB)
	if format := l.Readable[f.Name]; format != nil {
		cell.Text = format(row)
	}
	return formatCell(cell, l.verbose)
}

// ParseFilter returns the filter of the command line, or nil.
func (l *ListOptions[T]) ParseFilter() (*query.Filter, error) {
	if l.Filter == "" {
		return nil, nil
	}
	f, err := query.Parse(l.Filter)
	var at *query.SyntaxError
	if errors.As(err, &at) && !strings.ContainsAny(l.Filter, "\t\r\n") {
		return nil, console.UsageErrorf("%v\n  %s\n  %s^", err, l.Filter, strings.Repeat(" ", at.Column-1))
	}
	if err != nil {
		return nil, console.UsageErrorf("%v", err)
	}
	return f, l.checkFilter(f)
}

// checkFilter checks the fields and values of a filter.
func (l *ListOptions[T]) checkFilter(f *query.Filter) error {
	err := l.Table.Check(f)
	var unknown *query.UnknownFieldError
	switch {
	case errors.As(err, &unknown):
		return &console.ExitError{Code: console.ExitUnknownField, Text: err.Error()}
	case err != nil:
		return cluster.Errorf(cluster.CodeBadFormat, "%v", err)
	}
	return nil
}

// PrintRows prints the rows. If the user has requested an unknown field, its column shows a
// placeholder, and the returned error has the exit code console.ExitUnknownField. With --json, nothing is
// printed in that case.
func (l *ListOptions[T]) PrintRows(a *App, rows []T) error {
	if l.Overview != nil && a.WantsOverview(l.format) {
		return PrintColumns(a, l.format, l.Overview, rows)
	}

	usual := l.Defaults
	if a.AsJSON {
		usual = l.Object
	}
	columns, unknown := l.selectColumns(usual)

	var err error
	if len(unknown) > 0 {
		err = explainUnknown(unknown, l.Table.Names())
	}
	if err != nil && (a.AsJSON || (len(unknown) == len(columns) && console.IsTerminal(a.Out))) {
		return err
	}

	return errors.Join(PrintColumns(a, l.format, columns, rows), err)
}

// explainUnknown returns Ganeti's warning about unknown fields, with a hint below it.
func explainUnknown(unknown, known []string) error {
	text := "Warning: Queried for unknown fields " + strings.Join(unknown, ", ")
	for _, name := range unknown {
		if question := console.SuggestField(name, known); question != "" {
			text += "\nhint: " + name + " is not a field" + question
		}
	}
	return &console.ExitError{Code: console.ExitUnknownField, Text: text}
}

// marks holds the placeholders that are printed for missing values: the short form, and the form for
// --verbose.
var marks = map[query.Status][2]string{
	query.StatusUnknown:     {"??", "(unknown)"},
	query.StatusNoData:      {"?", "(nodata)"},
	query.StatusUnavailable: {"-", "(unavail)"},
	query.StatusOffline:     {"*", "(offline)"},
}

// formatCell formats a value as text.
func formatCell(c query.Cell, verbose bool) string {
	if mark, ok := marks[c.Status]; ok && verbose {
		return mark[1]
	} else if ok {
		return mark[0]
	}

	if c.Text != "" {
		return c.Text
	}
	if v, ok := c.Value.(map[string]any); ok {
		if b, err := json.Marshal(v); err == nil {
			return string(b)
		}
	}
	return console.JoinLines(console.FormatValue(c.Value))
}

// FieldReport is the JSON output of the command list-fields for one field.
type FieldReport struct {
	Name        string `json:"name"`
	Type        string `json:"type"` // Ganeti's name of the type
	Title       string `json:"title"`
	Description string `json:"description"`
}

// NewListFieldsCommand returns the command list-fields, which prints the available fields of the given
// table. The parameter what is the noun for one row, such as "node" or "job".
func NewListFieldsCommand[T any](a *App, table *query.Table[T], what string) *cobra.Command {
	var noHeaders bool
	var separator string

	cmd := a.AddJSONFlag(&cobra.Command{
		Use:               "list-fields [FIELD...]",
		Short:             "List the fields that can be shown for a " + what,
		Example:           fmt.Sprintf("  gnt-%s list-fields\n  gnt-%s list-fields --no-headers --separator : %s", what, what, table.Names()[0]),
		ValidArgsFunction: cobra.FixedCompletions(table.Names(), cobra.ShellCompDirectiveNoFileComp),
		RunE: func(_ *cobra.Command, names []string) error {
			if len(names) == 0 {
				names = table.Names()
			}
			return listFields(a, table, names, noHeaders, separator)
		},
	})

	cmd.Flags().BoolVar(&noHeaders, "no-headers", false, "do not print the column headers")
	cmd.Flags().StringVar(&separator, "separator", "", "separate the columns with TEXT instead of aligning them")
	return cmd
}

func listFields[T any](a *App, table *query.Table[T], names []string, noHeaders bool, separator string) error {
	var lines [][]string
	if !noHeaders {
		lines = append(lines, []string{"Name", "Type", "Title", "Description"})
	}

	reports, unknown := []FieldReport{}, []string{}
	for _, name := range names {
		f, ok := table.Find(name)
		if !ok {
			unknown = append(unknown, name)
			lines = append(lines, []string{name, "Unknown", name, f.Doc})
			continue
		}
		lines = append(lines, []string{f.Name, f.Kind.String(), f.Title, f.Doc})
		reports = append(reports, FieldReport{f.Name, f.Kind.Wire(), f.Title, f.Doc})
	}

	var err error
	if a.AsJSON {
		err = a.PrintJSON(reports)
	} else {
		err = console.WriteLines(a.Out, lines, separator)
	}

	if len(unknown) > 0 {
		err = errors.Join(err, explainUnknown(unknown, table.Names()))
	}
	return err
}

// IsFilter reports whether arg is a filter expression rather than a name, judging by characters that
// cannot occur in names.
func IsFilter(arg string) bool { return strings.ContainsAny(arg, "()=!<>~'\"\\/ \t\n") }
