package query

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/usertext"
)

// Status tells whether a row has a value for a field. The numbers are Ganeti's.
type Status int

// The possible values of Status.
const (
	StatusNormal      Status = iota
	StatusUnknown            // the field does not exist
	StatusNoData             // the value is not known yet
	StatusUnavailable        // the row has no value
	StatusOffline            // the node is offline
)

// Cell is the value of a field in a row.
type Cell struct {
	Status Status
	Value  any      // the value as in JSON output: a string, number, bool, time.Time, []string or other type
	Also   []string // alternative spellings that a filter treats as equal to Value
	Text   string   // the text to show instead of Value; may be empty
	Name   bool     // Value is a host name, so a filter's value is normalized before it is compared
}

// Kind is the type of a field.
type Kind int

// The possible types of a field.
const (
	KindText Kind = iota
	KindBool
	KindNumber
	KindTime
	KindList  // a list of strings
	KindOther // a value that can be displayed, but not used in a filter
)

// kinds holds the name of each Kind in the remote API, and its human-readable name. The remote API has
// no name for lists, and reports them as "other".
var kinds = [...]struct{ wire, people string }{
	KindText: {"text", "Text"}, KindBool: {"bool", "Boolean"}, KindNumber: {"number", "Number"},
	KindTime: {"timestamp", "Timestamp"}, KindList: {"other", "List"}, KindOther: {"other", "Custom"},
}

// Wire returns the name of the kind in Ganeti's remote API.
func (k Kind) Wire() string { return kinds[k].wire }

// String returns the human-readable name of the kind.
func (k Kind) String() string { return kinds[k].people }

// UnknownFieldError is the error for a filter that refers to a field which does not exist.
type UnknownFieldError struct{ Field string }

// Error implements error.
func (e *UnknownFieldError) Error() string { return fmt.Sprintf("Unknown filter field '%s'", e.Field) }

// Check verifies that the filter's fields exist, and that their types suit the operators and values
// used with them. kindOf looks up a field's type. For an unknown field, Check returns an
// *UnknownFieldError.
func (f *Filter) Check(kindOf func(field string) (Kind, bool)) error {
	return f.walk(func(f *Filter) error {
		if f.Field == "" {
			return nil
		}

		kind, ok := kindOf(f.Field)
		if !ok {
			return &UnknownFieldError{f.Field}
		}
		if why := f.mismatch(kind); why != "" {
			return fmt.Errorf("filter, condition %s: the field is of the type %s, %s", f, kind, why)
		}
		return nil
	})
}

// mismatch returns why the condition f cannot be applied to a field of this kind, or "" if it can.
func (f *Filter) mismatch(kind Kind) string {
	s, isText := f.Value.(string)
	_, isNumber := f.Value.(float64)
	_, isBool := f.Value.(bool)
	order := f.Op == OpLess || f.Op == OpLessEqual || f.Op == OpGreater || f.Op == OpGreaterEqual

	switch {
	case kind == KindOther:
		return "which cannot be compared"
	case f.Op == OpTrue && kind != KindBool:
		return "which is neither true nor false"
	case f.Op == OpTrue:
		return ""
	case f.Op == OpContains && (kind != KindList || !isText):
		return "and only texts can be in lists"
	case f.Op == OpContains:
		return ""
	case f.Op == OpMatch && kind != KindText && kind != KindList:
		return "and only texts match a pattern"
	case f.Op == OpMatch:
		return ""
	case kind == KindList:
		return "use in, not in or a pattern"
	case kind == KindText && !isText, kind == KindBool && !isBool, kind == KindNumber && !isNumber, kind == KindTime && isBool:
		return "and the value is not"
	case kind == KindBool && order:
		return "which has no order"
	case kind == KindTime && isText && !isTime(s):
		return "and the value is neither seconds nor as \"2026-11-22T14:03:12Z\""
	}
	return ""
}

func isTime(s string) bool {
	_, err := usertext.ParseTime(s, nil)
	return err == nil
}

// Match reports whether the filter accepts a row. The callback returns the row's value for a given
// field. A condition on a missing value is false.
func (f *Filter) Match(row func(field string) Cell) bool {
	if f == nil {
		return true
	}

	switch f.Op {
	case OpAnd:
		for _, arg := range f.Args {
			if !arg.Match(row) {
				return false
			}
		}
		return true
	case OpOr:
		for _, arg := range f.Args {
			if arg.Match(row) {
				return true
			}
		}
		return false
	case OpNot:
		return !f.Args[0].Match(row)
	}

	c := row(f.Field)
	return c.Status == StatusNormal && f.holds(c)
}

// holds reports whether the value in c satisfies f, which must be a single condition on a field.
func (f *Filter) holds(c Cell) bool {
	switch f.Op {
	case OpTrue:
		return c.Value == true
	case OpContains:
		for _, s := range texts(c.Value) {
			if s == f.Value {
				return true
			}
		}
		return false
	case OpMatch:
		for _, s := range texts(c.Value) {
			if f.re.MatchString(s) {
				return true
			}
		}
		return false
	case OpEqual, OpNotEqual:
		return f.same(c) == (f.Op == OpEqual)
	}

	order, ok := compare(c.Value, f.Value)
	switch {
	case !ok:
		return false
	case f.Op == OpLess:
		return order < 0
	case f.Op == OpLessEqual:
		return order <= 0
	case f.Op == OpGreater:
		return order > 0
	}
	return order >= 0
}

func (f *Filter) same(c Cell) bool {
	want := f.Value
	if s, ok := want.(string); ok && c.Name {
		if name, err := cluster.ParseName(s); err == nil {
			want = string(name)
		}
	}

	for _, s := range c.Also {
		if s == want {
			return true
		}
	}

	if b, ok := c.Value.(bool); ok {
		return b == want
	}
	order, ok := compare(c.Value, want)
	return ok && order == 0
}

// compare compares a row's value (have) with a filter's value (want), and returns -1, 0 or +1. ok
// is false if the two cannot be compared.
func compare(have, want any) (order int, ok bool) {
	if t, isTime := have.(time.Time); isTime {
		return compareTime(t, want)
	}

	switch want := want.(type) {
	case string:
		list := texts(have)
		if len(list) != 1 {
			return 0, false
		}
		return strings.Compare(list[0], want), true
	case float64:
		n, ok := number(have)
		return cmp.Compare(n, want), ok
	}
	return 0, false
}

func compareTime(have time.Time, want any) (order int, ok bool) {
	switch want := want.(type) {
	case float64:
		return cmp.Compare(float64(have.UnixMicro())/1e6, want), true
	case string:
		t, err := usertext.ParseTime(want, nil)
		return have.Compare(t), err == nil
	}
	return 0, false
}

// texts returns v as a list of strings. It returns nil unless v is a string, a []string or a
// fmt.Stringer.
func texts(v any) []string {
	switch v := v.(type) {
	case string:
		return []string{v}
	case []string:
		return v
	case fmt.Stringer:
		return []string{v.String()}
	}
	return nil
}

func number(v any) (float64, bool) {
	switch v := v.(type) {
	case int:
		return float64(v), true
	case int64:
		return float64(v), true
	case uint16:
		return float64(v), true
	case uint64:
		return float64(v), true
	case float64:
		return v, true
	}
	return 0, false
}
