package settings

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"sync"

	"rolekey/cluster"
)

// member describes a struct field by its JSON name and its index in the struct.
type member struct {
	name     string
	index    int
	optional bool // true if the JSON tag has omitempty or omitzero
}

// memberCache caches the results of listMembers. It maps a struct's reflect.Type to a []member.
var memberCache sync.Map

func listMembers(t reflect.Type) []member {
	if cached, ok := memberCache.Load(t); ok {
		return cached.([]member)
	}
	members := make([]member, t.NumField())
	for i := range members {
		name, options, _ := strings.Cut(t.Field(i).Tag.Get("json"), ",")
		members[i] = member{cmp.Or(name, t.Field(i).Name), i, options == "omitempty" || options == "omitzero"}
	}
	memberCache.Store(t, members)
	return members
}

func (s *Setting) hasName(name string) bool { return name == s.Member || name == s.Alias }

// findField returns the field of the struct doc whose JSON name is s.Member or s.Alias. Fields that
// combine several settings (s.Groups) do not match. optional is true if JSON omits the field's zero
// value.
func findField[T any](s *Setting, doc *T) (field reflect.Value, optional, found bool) {
	v := reflect.ValueOf(doc).Elem()
	for _, m := range listMembers(v.Type()) {
		if s.hasName(m.name) {
			return v.Field(m.index), m.optional, true
		}
	}
	return reflect.Value{}, false, false
}

// Read returns the value of the setting s in the struct doc. ok is false if doc has no field for the
// setting, or if the field would be null or omitted in JSON.
func Read[T any](s *Setting, doc *T) (v Value, ok bool) {
	field, optional, found := findField(s, doc)
	nullable := field.Kind() == reflect.Pointer || field.Kind() == reflect.Interface
	if !found || (field.IsZero() && (optional || nullable)) {
		return Value{}, false
	}
	if nullable {
		field = field.Elem()
	}

	switch {
	case field.CanInt():
		return Value{Number: field.Int()}, true
	case field.CanUint():
		return Value{Number: int64(field.Uint())}, true
	case field.Kind() == reflect.Bool:
		return FromBool(field.Bool()), true
	}
	return Value{Word: field.String()}, true
}

// ReadOrDefault returns the value of the setting s in the struct doc, or s.Default if doc does not
// specify it.
func ReadOrDefault[T any](s *Setting, doc *T) Value {
	if v, ok := Read(s, doc); ok {
		return v
	}
	return s.Default
}

// Write stores v in the field of the struct doc that holds the setting s. It does nothing if there is
// no such field, or if the setting is of kind Text.
func Write[T any](s *Setting, doc *T, v Value) {
	field, _, found := findField(s, doc)
	if !found || s.Kind == Text {
		return
	}

	if field.Kind() == reflect.Pointer {
		field.Set(reflect.New(field.Type().Elem()))
		field = field.Elem()
	}

	switch {
	case field.CanInt():
		field.SetInt(v.Number)
	case field.CanUint():
		field.SetUint(uint64(v.Number))
	case field.Kind() == reflect.Bool:
		field.SetBool(v.Word == Yes)
	default:
		field.SetString(v.Word)
	}
}

// WriteSparse is like Write, but zeroes an optional field if v is the setting's default. The field is
// then omitted from JSON, so releases that do not know it can still decode the struct.
func WriteSparse[T any](s *Setting, doc *T, v Value) {
	if field, optional, _ := findField(s, doc); optional && v == s.Default {
		field.SetZero()
		return
	}
	Write(s, doc, v)
}

// Copy copies each setting that is present in the source struct to the matching field of the
// destination struct, if there is one. Like Write, it skips settings of kind Text.
func Copy[To, From any](to *To, from *From) {
	for _, s := range table {
		if v, ok := Read(s, from); ok {
			Write(s, to, v)
		}
	}
}

// ListChanged returns the settings that the given patch changes. A patch is a struct in which every
// non-zero field requests a change. A field that matches no declared setting gets the strictest rules:
// the change needs the highest feature level, and only root on the master may make it.
func ListChanged[T any](patch *T) (changed []*Setting) {
	v := reflect.ValueOf(patch).Elem()
	for _, m := range listMembers(v.Type()) {
		if !v.Field(m.index).IsZero() {
			changed = append(changed, findByMember(m.name)...)
		}
	}
	return changed
}

func findByMember(name string) []*Setting {
	found := slices.DeleteFunc(List(), func(s *Setting) bool { return !s.hasName(name) && !slices.Contains(s.Groups, name) })
	if len(found) == 0 {
		return []*Setting{{Flag: name, Member: name, Level: cluster.FeatureLevel}}
	}
	return found
}

// FindLevel returns the lowest feature level at which the cluster accepts the changes of settings in
// patch.
func FindLevel[T any](patch *T) int {
	level := 1
	for _, s := range ListChanged(patch) {
		level = max(level, s.FindValueLevel(ReadOrDefault(s, patch)))
	}
	return level
}

// FindLogLevel returns the lowest feature level at which every replica can read patch from the raft
// log.
func FindLogLevel[T any](patch *T) int {
	level := 1
	for _, s := range ListChanged(patch) {
		level = max(level, cmp.Or(s.LogLevel, s.Level), s.WordLevels[ReadOrDefault(s, patch).Word])
	}
	return level
}
