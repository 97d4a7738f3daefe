package query

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// Limits on the filters that Parse and ParseWire accept.
const (
	MaxText   = 8 << 10  // maximum size in bytes of a filter in text form
	MaxWire   = 64 << 10 // maximum size in bytes of a filter in wire (JSON) form
	MaxDepth  = 32
	maxRegexp = 1 << 10 // maximum total size in bytes of a filter's regular expressions
	maxField  = 64
	maxNumber = 32 // maximum length of a number, in characters

	maxInteger = 1 << 53 // a float64 cannot represent all larger integers exactly
)

// Op is a filter operator, spelled as in the wire (JSON) form.
type Op string

// The operators. OpAnd, OpOr and OpNot take filters as operands, OpTrue takes a field, and the others
// take a field and a value.
const (
	OpAnd          Op = "&"
	OpOr           Op = "|"
	OpNot          Op = "!"
	OpTrue         Op = "?"
	OpEqual        Op = "="
	OpNotEqual     Op = "!="
	OpLess         Op = "<"
	OpLessEqual    Op = "<="
	OpGreater      Op = ">"
	OpGreaterEqual Op = ">="
	OpMatch        Op = "=~"
	OpContains     Op = "=[]"
)

// opEqualToo is another spelling of OpEqual on the wire.
const opEqualToo Op = "=="

// Filter is a condition on a row. The nil Filter accepts every row.
type Filter struct {
	Op    Op
	Args  []*Filter
	Field string
	Value any // string, float64 or bool

	re *regexp.Regexp // the compiled Value, if Op is OpMatch
}

// Any returns a filter that accepts a row if at least one of the given filters does. It ignores nil
// filters, and returns nil if no filter is left.
func Any(list ...*Filter) *Filter { return join(OpOr, list) }

// All returns a filter that accepts a row if all filters in list do. It ignores nil filters.
func All(list ...*Filter) *Filter { return join(OpAnd, list) }

func join(op Op, list []*Filter) *Filter {
	out := &Filter{Op: op}
	for _, f := range list {
		if f != nil {
			out.Args = append(out.Args, f)
		}
	}

	switch len(out.Args) {
	case 0:
		return nil
	case 1:
		return out.Args[0]
	}
	return out
}

// Equal returns a filter that accepts a row if field equals value, which must be a string, a float64 or
// a bool.
func Equal(field string, value any) *Filter {
	return &Filter{Op: OpEqual, Field: field, Value: value}
}

// Glob returns a filter that accepts a row if field matches pattern, in which * and ? are wildcards.
func Glob(field, pattern string) (*Filter, error) { return match(field, globRegexp(pattern)) }

// regexps is the total size in bytes of the regular expressions in a filter. The total is limited,
// because one byte of an expression may need 33 KB of memory when it is compiled.
type regexps int

func (n *regexps) match(field, pattern string) (*Filter, error) {
	*n += regexps(len(pattern))
	if *n > maxRegexp {
		return nil, fmt.Errorf("the regular expressions are over %d bytes long", maxRegexp)
	}
	return match(field, pattern)
}

func match(field, pattern string) (*Filter, error) {
	re, err := regexp.Compile(pattern)
	if err != nil {
		return nil, fmt.Errorf("the regular expression is invalid: %s", strings.TrimPrefix(err.Error(), "error parsing regexp: "))
	}
	return &Filter{Op: OpMatch, Field: field, Value: pattern, re: re}, nil
}

// globRegexp converts a pattern with * and ? to a regular expression.
func globRegexp(pattern string) string {
	var b strings.Builder
	b.WriteByte('^')
	for _, r := range pattern {
		switch r {
		case '*':
			b.WriteString(".*")
		case '?':
			b.WriteByte('.')
		default:
			b.WriteString(regexp.QuoteMeta(string(r)))
		}
	}

	b.WriteString(`(\..*)?$`)
	return b.String()
}

func not(f *Filter) *Filter { return &Filter{Op: OpNot, Args: []*Filter{f}} }

// walk calls visit for the filter and all its operands, until visit returns an error.
func (f *Filter) walk(visit func(*Filter) error) error {
	if f == nil {
		return nil
	}
	if err := visit(f); err != nil {
		return err
	}
	for _, arg := range f.Args {
		if err := arg.walk(visit); err != nil {
			return err
		}
	}
	return nil
}

// MarshalJSON returns the filter's wire form, a JSON list of the operator and its operands.
func (f *Filter) MarshalJSON() ([]byte, error) {
	if f == nil {
		return []byte("null"), nil
	}

	list := []any{f.Op}
	if f.Field != "" {
		list = append(list, f.Field)
	}
	if f.Value != nil {
		list = append(list, f.Value)
	}
	for _, arg := range f.Args {
		list = append(list, arg)
	}

	return json.Marshal(list)
}

// textOps maps the comparison operators to their text form.
var textOps = map[Op]string{
	OpEqual: "==", OpNotEqual: "!=", OpLess: "<", OpLessEqual: "<=", OpGreater: ">", OpGreaterEqual: ">=",
}

// String returns the text form, which Parse accepts.
func (f *Filter) String() string {
	if f == nil {
		return ""
	}

	switch f.Op {
	case OpAnd, OpOr:
		word := map[Op]string{OpAnd: " and ", OpOr: " or "}[f.Op]
		parts := make([]string, len(f.Args))
		for i, arg := range f.Args {
			parts[i] = arg.unit()
		}
		return strings.Join(parts, word)
	case OpNot:
		switch arg := f.Args[0]; arg.Op {
		case OpMatch:
			return arg.Field + " !~ " + quoteRegexp(text(arg.Value))
		case OpContains:
			return quote(arg.Value) + " not in " + arg.Field
		default:
			return "not " + arg.unit()
		}
	case OpTrue:
		return f.Field
	case OpMatch:
		return f.Field + " =~ " + quoteRegexp(text(f.Value))
	case OpContains:
		return quote(f.Value) + " in " + f.Field
	}
	return f.Field + " " + textOps[f.Op] + " " + quote(f.Value)
}

// unit returns the text form of f for use as an operand, enclosed in parentheses if necessary.
func (f *Filter) unit() string {
	if f.Op == OpAnd || f.Op == OpOr {
		return "(" + f.String() + ")"
	}
	return f.String()
}

func text(v any) string {
	s, _ := v.(string)
	return s
}

func quote(v any) string {
	switch v := v.(type) {
	case string:
		return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(v) + `"`
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64)
	}
	return fmt.Sprint(v)
}

// delimiters are the characters that may enclose a regular expression.
const delimiters = "/#^|"

// quoteRegexp encloses a regular expression in a delimiter that it does not contain. If
// it contains all of them, its slashes are escaped.
func quoteRegexp(re string) string {
	for _, d := range delimiters {
		if !strings.ContainsRune(re, d) {
			return "m" + string(d) + re + string(d)
		}
	}
	return "m/" + strings.NewReplacer(`\\`, `\\`, `\/`, `\x2f`, "/", `\/`).Replace(re) + "/"
}
