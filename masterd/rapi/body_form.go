package rapi

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"strings"
)

// bodyDepth is the number of nested objects whose members the form of a body shows.
const bodyDepth = 2

// describeForm returns the form of the JSON that decodes into the type t, such as {"ids": [INTEGER, ...]}.
// It shows the members of objects down to the given depth.
func describeForm(t reflect.Type, depth int) string {
	switch {
	case t == reflect.TypeFor[json.RawMessage]():
		return "VALUE"
	case t == reflect.TypeFor[[]byte]():
		return `"BASE64"`
	case reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()):
		return `"STRING"`
	}

	switch t.Kind() {
	case reflect.Pointer:
		return describeForm(t.Elem(), depth)
	case reflect.String:
		return `"STRING"`
	case reflect.Bool:
		return "true|false"
	case reflect.Slice:
		return "[" + describeForm(t.Elem(), depth) + ", ...]"
	case reflect.Map:
		return `{"STRING": ` + describeForm(t.Elem(), depth) + ", ...}"
	case reflect.Struct:
		return describeObject(t, depth)
	}

	if zero := reflect.Zero(t); zero.CanInt() || zero.CanUint() {
		return "INTEGER"
	}
	return "VALUE"
}

// describeObject is describeForm for a struct type.
func describeObject(t reflect.Type, depth int) string {
	if depth == 0 {
		return "{...}"
	}

	var members []string
	for _, f := range reflect.VisibleFields(t) {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name != "" && name != "-" {
			members = append(members, fmt.Sprintf("%q: %s", name, describeForm(f.Type, depth-1)))
		}
	}
	return "{" + strings.Join(members, ", ") + "}"
}

// explainTypeError rewords e without the names of Go types. It quotes no value, which may be a secret.
func explainTypeError(e *json.UnmarshalTypeError) error {
	// e.Field is the path to the value, such as "tags.0". Name its last member, not a position in a list.
	var field string
	for part := range strings.SplitSeq(e.Field, ".") {
		if _, err := strconv.Atoi(part); err != nil {
			field = part
		}
	}

	kind, _, _ := strings.Cut(e.Value, " ")
	return fmt.Errorf("wrong %s in %s, expected %s", kind, cmp.Or(field, "the body"), describeForm(e.Type, 0))
}
