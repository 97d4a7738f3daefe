// Package settings declares each setting of a cluster once: its option, default, range, feature
// level and help, and whether the remote API may change it.
//
// The requests, the replicated state and the signed map keep their own structs, because those are
// released formats. The functions in members.go find a setting in them by its JSON name, and the
// tests in tests/settings fail if a struct lacks a setting or has one that is not declared here.
package settings

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Setting is the declaration of one setting.
type Setting struct {
	Flag      string // option of gnt-cluster modify, without dashes
	Shorthand string
	Help      string
	Label     string // in gnt-cluster info; empty: Name

	Member string   // JSON name in the remote API
	Alias  string   // JSON name in other structs, if it differs
	Groups []string // JSON members that change it together with another setting
	In     Place

	Kind       Kind
	Default    Value
	Words      []string // the values of a Word
	MayBeEmpty bool     // gnt-cluster init takes an empty word as the default
	Min, Max   Value    // the range of a number or duration; zero: another check covers it
	MinStored  Value    // if an earlier release accepted less than Min

	Level    int // feature level that a change needs
	LogLevel int // if replicas of a lower level can already read a change
	// WordLevels are the feature levels of the words that need a higher one than Level.
	WordLevels map[string]int
	RAPI       Access

	// Lax is the word that allows more. A recovery reports it if it returns, as it does with a
	// longer duration.
	Lax string
	// Strict is the word that allows less than all others, if there are more than two.
	Strict string
	// IsMinimum says that a lower number allows more.
	IsMinimum bool

	// The job's log gets these messages when the setting changes to the word that is the key.
	Warnings, Notes map[string]string
}

// Kind is the type of a setting's value.
type Kind int

// The kinds.
const (
	Number   Kind = iota + 1
	Duration      // in whole seconds
	Days          // a Duration that is shown in days
	Word          // one of Setting.Words
	Switch        // Yes or No
	Text          // a part of the cluster address, which has its own parser
)

// Place is a set of the places that have a setting. Every setting is also in the answer to
// GET /2/info.
type Place uint8

// The places.
const (
	InParams Place = 1 << iota // state.Params, state.ParamsPatch and wire.ClusterModify
	InInit                     // rpc.InitRequest
	InMap                      // candmap.Map, from the setting's level on
	InRoster                   // candmap.Settings
	InMarks                    // the roster's marks, by which a recovery learns the value of a Switch
)

// Access says which changes a caller of the remote API may make.
type Access int

// The kinds of access. The zero value allows nothing.
const (
	RootOnly Access = iota
	MayLower
	MayChange
)

// The words of a Switch.
const (
	Yes = "yes"
	No  = "no"
)

// Value is the value of a setting: a number (of seconds, for a duration) or a word.
type Value struct {
	Number int64
	Word   string
}

// FromDuration returns the value for a duration.
func FromDuration(d time.Duration) Value { return Value{Number: int64(d / time.Second)} }

// FromWord returns the value for a word.
func FromWord[T ~string](word T) Value { return Value{Word: string(word)} }

// FromBool returns the value of a Switch.
func FromBool(on bool) Value {
	if on {
		return Value{Word: Yes}
	}
	return Value{Word: No}
}

// Duration returns the value as a duration.
func (v Value) Duration() time.Duration { return time.Duration(v.Number) * time.Second }

var table []*Setting

func declare(s Setting) *Setting {
	table = append(table, &s)
	return &s
}

// List returns all settings, in the order of gnt-cluster info.
func List() []*Setting { return slices.Clone(table) }

// ListIn returns the settings that a place has.
func ListIn(p Place) []*Setting {
	return slices.DeleteFunc(List(), func(s *Setting) bool { return !s.IsIn(p) })
}

// IsIn reports whether one of the places has the setting.
func (s *Setting) IsIn(p Place) bool { return s.In&p != 0 }

// IsDuration reports whether the value is a number of seconds.
func (s *Setting) IsDuration() bool { return s.Kind == Duration || s.Kind == Days }

// Name returns the setting's name for messages.
func (s *Setting) Name() string { return strings.ReplaceAll(s.Flag, "-", " ") }

// Format returns a value in a form that the setting's option takes.
func (s *Setting) Format(v Value) string {
	switch {
	case s.IsDuration():
		return v.Duration().String()
	case s.Kind == Number:
		return fmt.Sprint(v.Number)
	}
	return v.Word
}

// Check returns why the setting must not be changed to a value, or nil.
func (s *Setting) Check(v Value) error { return s.checkValue(v, s.Min) }

// CheckStored returns why a state must not contain a value, or nil. Every replica applies it
// to the whole log, so the range of a released setting must not change.
func (s *Setting) CheckStored(v Value) error {
	if s.MinStored != (Value{}) {
		return s.checkValue(v, s.MinStored)
	}
	return s.Check(v)
}

func (s *Setting) checkValue(v, least Value) error {
	switch {
	case s.Kind == Word && !slices.Contains(s.Words, v.Word):
		return fmt.Errorf("%s %.40q: want %s", s.Name(), v.Word, strings.Join(s.Words, " or "))
	case s.Max == Value{} || (least.Number <= v.Number && v.Number <= s.Max.Number):
		return nil
	case s.Kind == Days:
		return fmt.Errorf("%s %s: want %d to %d days", s.Name(), s.Format(v), least.Duration()/day, s.Max.Duration()/day)
	}
	return fmt.Errorf("%s %s: want %s to %s", s.Name(), s.Format(v), s.Format(least), s.Format(s.Max))
}

// IsSafeguard reports whether some values of the setting allow more than others.
func (s *Setting) IsSafeguard() bool { return s.IsDuration() || s.Lax != "" || s.IsMinimum }

// RateLaxity returns a number that is higher for a value that allows more.
func (s *Setting) RateLaxity(v Value) int64 {
	switch {
	case s.Lax != "" && v.Word == s.Lax:
		return 1
	case s.Strict != "" && v.Word == s.Strict:
		return -1
	case s.IsMinimum:
		return s.Default.Number - v.Number
	}
	return v.Number
}

// FindValueLevel returns the feature level that the setting needs to have a value.
func (s *Setting) FindValueLevel(v Value) int { return max(s.Level, s.WordLevels[v.Word]) }
