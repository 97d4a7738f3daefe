// Package rollbacktest checks that, after a rollback, older releases can read the local files that this
// release writes.
//
// A release rejects a file with an unknown JSON field, and feature levels do not cover local files. An
// existing file must therefore never gain a field; new data goes into a new file.
package rollbacktest

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
)

// CheckFile checks that earlier releases can read a JSON file of type Current. It builds a document
// with every field of Current, decodes the document into the type Released, and fails the test if a
// field is rejected. Released is the file's structure in earlier releases. The test must declare that
// type itself, and never change it.
func CheckFile[Current, Released any](t testing.TB) {
	t.Helper()
	if err := decodeExample[Current, Released](); err != nil {
		t.Errorf("after a rollback, the older release refuses a file of type %v: %v", reflect.TypeFor[Current](), err)
	}
}

func decodeExample[Current, Released any]() error {
	decoder := json.NewDecoder(strings.NewReader(formatExample(reflect.TypeFor[Current]())))
	decoder.DisallowUnknownFields()
	return decoder.Decode(new(Released))
}

// formatExample returns an example JSON value for typ that has all struct fields, and one element in
// each list and map.
func formatExample(typ reflect.Type) string {
	if reflect.PointerTo(typ).Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		return `""`
	}

	switch typ.Kind() {
	case reflect.Pointer:
		return formatExample(typ.Elem())
	case reflect.Slice, reflect.Array:
		return "[" + formatExample(typ.Elem()) + "]"
	case reflect.Map:
		return `{"key":` + formatExample(typ.Elem()) + "}"
	case reflect.Struct:
		return "{" + strings.Join(formatMembers(typ), ",") + "}"
	case reflect.String:
		return `""`
	case reflect.Bool:
		return "true"
	}
	return "1"
}

func formatMembers(typ reflect.Type) (members []string) {
	for _, field := range reflect.VisibleFields(typ) {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if name == "" && !field.Anonymous {
			name = field.Name
		}
		if field.IsExported() && name != "" && name != "-" {
			members = append(members, fmt.Sprintf("%q:%s", name, formatExample(field.Type)))
		}
	}
	return members
}
