package query

import "slices"

// Field defines one column of a list whose rows have the type T.
type Field[T any] struct {
	Name, Title string
	Kind        Kind
	Doc         string // description of the field: one sentence, without a full stop
	MiB         bool   // the values are ints in MiB
	Cell        func(T) Cell
	// Wire returns the value in the format of Ganeti's remote API. It is nil if that format is the same
	// as the value returned by Cell.
	Wire func(T) any
}

// Table holds the definitions of all fields for rows of type T.
type Table[T any] struct {
	Fields []Field[T]
	byName map[string]int
}

func newTable[T any](fields []Field[T]) *Table[T] {
	t := &Table[T]{fields, map[string]int{}}
	for i, f := range fields {
		t.byName[f.Name] = i
	}
	return t
}

// Find returns the field with the given name. If there is none, it returns false and a placeholder
// field whose cells have StatusUnknown.
func (t *Table[T]) Find(name string) (Field[T], bool) {
	if i, ok := t.byName[name]; ok {
		return t.Fields[i], true
	}
	return Field[T]{
		Name:  name,
		Title: name,
		Kind:  KindOther,
		Doc:   "Unknown field",
		Cell:  func(T) Cell { return Cell{Status: StatusUnknown} },
	}, false
}

// Names returns the names of all fields in alphabetical order.
func (t *Table[T]) Names() []string {
	out := make([]string, len(t.Fields))
	for i, f := range t.Fields {
		out[i] = f.Name
	}
	slices.Sort(out)
	return out
}

// Check verifies that f is a valid filter for this table's fields; see Filter.Check.
func (t *Table[T]) Check(f *Filter) error {
	return f.Check(func(name string) (Kind, bool) {
		field, ok := t.Find(name)
		return field.Kind, ok
	})
}

// Select returns the rows that f accepts. The caller should validate f with Check first.
func (t *Table[T]) Select(rows []T, f *Filter) []T {
	out := make([]T, 0, len(rows))
	for _, row := range rows {
		match := f.Match(func(name string) Cell {
			field, _ := t.Find(name)
			return field.Cell(row)
		})
		if match {
			out = append(out, row)
		}
	}
	return out
}

// always returns the cell function for a field that has a value in every row.
func always[T any](value func(T) any) func(T) Cell {
	return func(row T) Cell { return Cell{Value: value(row)} }
}

// unsupportedField returns the definition of a Ganeti field that Rolekey does not support. Its value is
// unavailable in every row.
func unsupportedField[T any](name, title string, kind Kind, doc string) Field[T] {
	return Field[T]{
		Name:  name,
		Title: title,
		Kind:  kind,
		Doc:   doc + " (Rolekey has none)",
		Cell:  func(T) Cell { return Cell{Status: StatusUnavailable} },
	}
}
