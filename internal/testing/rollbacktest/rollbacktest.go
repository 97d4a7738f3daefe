// Package rollbacktest checks that older releases can read the local files of this one.
//
// Releases refuse a file with a member that they do not know, and no feature level protects local
// files. So such a file never gets another member; new data goes into a new file.
package rollbacktest

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
)

// CheckFile fails the test unless a document with every member of Current can be decoded strictly
// into Released. That is the file as the releases know it, spelled out in the test and never changed.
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

// formatExample returns JSON with all members of a type, and with one element in each list and map.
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
