package settings

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"sync"

	"rolekey/cluster"
)

// member is a field of a struct, as JSON sees it.
type member struct {
	name     string
	index    int
	optional bool // the zero value is left out
}

// memberCache maps the type of a struct to its members.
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

// findField returns the field of a struct that holds the setting and nothing else.
func findField[T any](s *Setting, doc *T) (field reflect.Value, optional, found bool) {
	v := reflect.ValueOf(doc).Elem()
	for _, m := range listMembers(v.Type()) {
		if s.hasName(m.name) {
			return v.Field(m.index), m.optional, true
		}
	}
	return reflect.Value{}, false, false
}

// Read returns the value of a setting in a struct. ok is false if the struct has no such
// member, or its JSON would have null or leave it out.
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

// ReadOrDefault returns the value of a setting in a struct, or the default if it is left out.
func ReadOrDefault[T any](s *Setting, doc *T) Value {
	if v, ok := Read(s, doc); ok {
		return v
	}
	return s.Default
}

// Write sets the member of a struct that holds the setting, if there is one. It does not write a
// Text.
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

// WriteSparse is like Write, but leaves an optional member out if the value is the default.
// Then releases that do not know the member can read the struct.
func WriteSparse[T any](s *Setting, doc *T, v Value) {
	if field, optional, _ := findField(s, doc); optional && v == s.Default {
		field.SetZero()
		return
	}
	Write(s, doc, v)
}

// Copy copies the settings that are not left out of a struct to those members that another has.
func Copy[To, From any](to *To, from *From) {
	for _, s := range table {
		if v, ok := Read(s, from); ok {
			Write(s, to, v)
		}
	}
}

// ListChanged returns the settings that a patch changes. A patch is a struct in which every
// member that is not zero changes something. A member that is not declared counts as a setting of
// the highest feature level that only root may change.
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

// FindLevel returns the feature level that a request with this patch needs.
func FindLevel[T any](patch *T) int {
	level := 1
	for _, s := range ListChanged(patch) {
		level = max(level, s.FindValueLevel(ReadOrDefault(s, patch)))
	}
	return level
}

// FindLogLevel returns the feature level from which every replica can read a patch.
func FindLogLevel[T any](patch *T) int {
	level := 1
	for _, s := range ListChanged(patch) {
		level = max(level, cmp.Or(s.LogLevel, s.Level), s.WordLevels[ReadOrDefault(s, patch).Word])
	}
	return level
}
