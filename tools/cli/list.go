package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"rolekey/cluster"
	"rolekey/masterd/query"
	"rolekey/tools/internal/output"
)

// listing prints rows as Ganeti's list commands do.
type listing[T any] struct {
	table    *query.Table[T]
	defaults []string // default fields of the text output
	object   []string // default fields of the JSON output
	format   output.Format
	verbose  bool
	filter   string
	units    unitValue
	// readable replaces the text of fields that have a value. It is for terminals only, because
	// scripts read the released form.
	readable map[string]func(T) string
}

func (l *listing[T]) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVarP(&l.filter, "filter", "F", "", "list only what matches this filter, such as 'role == \"C\" and not voter'")
	f.BoolVarP(&l.verbose, "verbose", "v", false, "print (offline), (nodata), (unavail) and (unknown) instead of *, ?, - and ??")
	l.format.AddFlags(cmd, l.table.Names())
}

// selectColumns returns the requested columns, and the names of unknown ones.
func (l *listing[T]) selectColumns(defaults []string) (columns []output.Column[T], unknown []string) {
	for _, name := range l.format.SelectFields(defaults) {
		f, ok := l.table.Find(name)
		if !ok {
			unknown = append(unknown, name)
		}
		columns = append(columns, output.Column[T]{
			Name: f.Name, Title: f.Title,
			Value: func(row T) any { return f.Cell(row).Value },
			Text:  func(row T) string { return l.formatField(f, row) },
		})
	}
	return columns, unknown
}

func (l *listing[T]) formatField(f query.Field[T], row T) string {
	cell := l.units.formatSize(f.Cell(row), f.MiB)
	if format := l.readable[f.Name]; format != nil {
		cell.Text = format(row)
	}
	return formatCell(cell, l.verbose)
}

// parseFilter returns the filter of the command line, or nil.
func (l *listing[T]) parseFilter() (*query.Filter, error) {
	if l.filter == "" {
		return nil, nil
	}
	f, err := query.Parse(l.filter)
	var at *query.SyntaxError
	if errors.As(err, &at) && !strings.ContainsAny(l.filter, "\t\r\n") {
		return nil, usageErrorf("%v\n  %s\n  %s^", err, l.filter, strings.Repeat(" ", at.Column-1))
	}
	if err != nil {
		return nil, usageErrorf("%v", err)
	}
	return f, l.checkFilter(f)
}

// checkFilter checks the fields and values of a filter.
func (l *listing[T]) checkFilter(f *query.Filter) error {
	err := l.table.Check(f)
	var unknown *query.UnknownFieldError
	switch {
	case errors.As(err, &unknown):
		return &exitError{ExitUnknownField, err.Error()}
	case err != nil:
		return cluster.Errorf(cluster.CodeBadFormat, "%v", err)
	}
	return nil
}

// printRows prints the rows. For unknown fields it prints a mark and returns a special exit
// code. With --json it prints nothing in that case.
func (l *listing[T]) printRows(a *app, rows []T) error {
	usual := l.defaults
	if a.asJSON {
		usual = l.object
	}
	columns, unknown := l.selectColumns(usual)
	var err error
	if len(unknown) > 0 {
		err = &exitError{ExitUnknownField, "Warning: Queried for unknown fields " + strings.Join(unknown, ", ")}
	}
	if a.asJSON && err != nil {
		return err
	}
	return errors.Join(printColumns(a, l.format, columns, rows), err)
}

// marks are the short and the verbose texts for missing values.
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
	return output.JoinLines(output.FormatValue(c.Value))
}

// fieldReport is the JSON of list-fields for one field.
type fieldReport struct {
	Name        string `json:"name"`
	Type        string `json:"type"` // Ganeti's name of the type
	Title       string `json:"title"`
	Description string `json:"description"`
}

// newListFieldsCommand returns the command that prints the fields of a list. what describes
// one row.
func newListFieldsCommand[T any](a *app, table *query.Table[T], what string) *cobra.Command {
	var noHeaders bool
	var separator string
	cmd := a.addJSONFlag(&cobra.Command{
		Use:   "list-fields [FIELD...]",
		Short: "List the fields that can be shown for a " + what,
		Long: "Lists the fields that list -o can show and a filter can name, or those that are\n" +
			"given. If a field is not known, the exit code is 14.",
		Example:           fmt.Sprintf("  gnt-%s list-fields\n  gnt-%s list-fields --no-headers --separator : ctime", what, what),
		ValidArgsFunction: cobra.FixedCompletions(table.Names(), cobra.ShellCompDirectiveNoFileComp),
		RunE: func(_ *cobra.Command, names []string) error {
			if len(names) == 0 {
				names = table.Names()
			}
			return listFields(a, table, names, noHeaders, separator)
		},
	})
	cmd.Flags().BoolVar(&noHeaders, "no-headers", false, "do not print the titles")
	cmd.Flags().StringVar(&separator, "separator", "", "print this between columns instead of aligning them")
	return cmd
}

func listFields[T any](a *app, table *query.Table[T], names []string, noHeaders bool, separator string) error {
	var lines [][]string
	if !noHeaders {
		lines = append(lines, []string{"Name", "Type", "Title", "Description"})
	}
	reports, unknown := []fieldReport{}, []string{}
	for _, name := range names {
		f, ok := table.Find(name)
		if !ok {
			unknown = append(unknown, name)
			lines = append(lines, []string{name, "Unknown", name, f.Doc})
			continue
		}
		lines = append(lines, []string{f.Name, f.Kind.String(), f.Title, f.Doc})
		reports = append(reports, fieldReport{f.Name, f.Kind.Wire(), f.Title, f.Doc})
	}
	var err error
	if a.asJSON {
		err = a.printJSON(reports)
	} else {
		err = output.WriteLines(a.out, lines, separator)
	}
	if len(unknown) > 0 {
		err = errors.Join(err, &exitError{ExitUnknownField, "Warning: Queried for unknown fields " + strings.Join(unknown, ", ")})
	}
	return err
}
