package console

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"rolekey/internal/safetext"
)

// Column describes one column of a Table whose rows have type T.
type Column[T any] struct {
	Name, Title string
	Value       func(T) any    // returns the cell's value, as used in JSON output
	Text        func(T) string // returns the cell's text; if nil, the result of Value is formatted
}

// Table is a list in the style of Ganeti's list commands.
type Table[T any] struct {
	Format
	Columns      []Column[T]
	Defaults     []string // default fields of the text output
	JSONDefaults []string // default fields of the JSON output
}

// UnknownFieldError is returned if the user asks for a column that a table does not have.
type UnknownFieldError struct {
	Name  string
	Known []string
}

// Error implements error.
func (e *UnknownFieldError) Error() string {
	return fmt.Sprintf("Unknown field '%s'%s\nKnown fields: %s", e.Name, SuggestField(e.Name, e.Known), strings.Join(e.Known, ", "))
}

// AddFlags adds the options of the table to a command.
func (t *Table[T]) AddFlags(cmd *cobra.Command) { t.Format.AddFlags(cmd, t.ListNames()) }

// ListNames returns the names of all columns.
func (t *Table[T]) ListNames() []string {
	names := make([]string, len(t.Columns))
	for i, c := range t.Columns {
		names[i] = c.Name
	}
	return names
}

// SelectColumns returns the requested columns.
func (t *Table[T]) SelectColumns(asJSON bool) ([]Column[T], error) {
	defaults := t.Defaults
	if asJSON {
		defaults = t.JSONDefaults
	}

	var columns []Column[T]
	known := t.ListNames()
	for _, name := range t.SelectFields(defaults) {
		i := slices.Index(known, name)
		if i < 0 {
			return nil, &UnknownFieldError{name, known}
		}
		columns = append(columns, t.Columns[i])
	}
	return columns, nil
}

// WriteRows prints rows as text.
func WriteRows[T any](w io.Writer, f Format, columns []Column[T], rows []T) error {
	lines := make([][]string, 0, len(rows)+1)
	if !f.NoHeaders {
		titles := make([]string, len(columns))
		for i, c := range columns {
			titles[i] = c.Title
		}
		lines = append(lines, titles)
	}

	for _, row := range rows {
		cells := make([]string, len(columns))
		for i, c := range columns {
			cells[i] = c.formatCell(row)
		}
		lines = append(lines, cells)
	}
	return WriteLines(w, lines, f.Separator)
}

// WriteLines prints lines of cells, aligned or with a separator.
func WriteLines(out io.Writer, lines [][]string, separator string) error {
	for _, cells := range lines {
		for i, text := range cells {
			cells[i] = safetext.Line(text)
		}
	}

	if separator != "" {
		out = safetext.Plain(out) // bypass escaping, since the separator may be a control character
		for _, cells := range lines {
			fmt.Fprintln(out, strings.Join(cells, separator))
		}
		return nil
	}

	w := tabwriter.NewWriter(out, 0, 8, 1, ' ', 0)
	for _, cells := range lines {
		fmt.Fprintln(w, strings.Join(cells, "\t"))
	}
	if err := w.Flush(); err != nil {
		return fmt.Errorf("print table: %w", err)
	}
	return nil
}

// formatCell formats a value for the text output.
func (c Column[T]) formatCell(row T) string {
	if c.Text != nil {
		return c.Text(row)
	}
	switch v := c.Value(row).(type) {
	case nil:
		return "?" // an unknown value, printed as in Ganeti
	case *time.Time:
		return FormatTimeOr(v, "-") // a nil time is shown as "-"
	case []string:
		return cmp.Or(FormatValue(v), "-")
	default:
		return FormatValue(v)
	}
}

// EncodeRows returns rows as JSON objects with their members in the order of the columns.
func EncodeRows[T any](columns []Column[T], rows []T) ([]json.RawMessage, error) {
	objects := make([]json.RawMessage, 0, len(rows))
	for _, row := range rows {
		object, err := encodeRow(columns, row)
		if err != nil {
			return nil, err
		}
		objects = append(objects, object)
	}
	return objects, nil
}

func encodeRow[T any](columns []Column[T], row T) (json.RawMessage, error) {
	var b bytes.Buffer
	b.WriteByte('{')
	for i, c := range columns {
		if i > 0 {
			b.WriteByte(',')
		}
		value, err := json.Marshal(c.Value(row))
		if err != nil {
			return nil, fmt.Errorf("encode field %s: %w", c.Name, err)
		}
		fmt.Fprintf(&b, "%q:%s", c.Name, value)
	}

	b.WriteByte('}')
	return b.Bytes(), nil
}
