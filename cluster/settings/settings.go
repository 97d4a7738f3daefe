// Package settings declares each cluster setting in one place: its command-line option, default, range,
// feature level and help text, and whether the remote API may change it.
//
// The requests, the replicated state and the signed map keep their own structs, because their formats
// are fixed by earlier releases. The functions in members.go find a setting in these structs by its
// JSON name. The tests in tests/settings fail if a struct lacks a setting, or has one that is not
// declared here.
package settings

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Setting is the declaration of one setting.
type Setting struct {
	Flag      string // name of the "gnt-cluster modify" option, without leading dashes
	Shorthand string
	Help      string
	Label     string // label shown by "gnt-cluster info"; if empty, Name() is used

	Member string   // JSON name in the remote API
	Alias  string   // JSON name in other structs, if it differs from Member
	Groups []string // JSON names of fields that change this and another setting together
	In     Place

	Kind       Kind
	Default    Value
	Words      []string // allowed values, if Kind is Word
	MayBeEmpty bool     // if true, "gnt-cluster init" treats an empty value as the default
	Min, Max   Value    // allowed range of a number or duration; zero if validated elsewhere
	MinStored  Value    // minimum for stored values, if an earlier release accepted less than Min

	Level    int // feature level required to change the setting
	LogLevel int // feature level at which replicas can read a change, if lower than Level

	// WordLevels maps a value in Words to the feature level that the value requires. It lists only the
	// values that require more than Level.
	WordLevels map[string]int
	RAPI       Access

	// Lax is the most permissive value of a Word or Switch setting. Recovering the cluster from older
	// data can undo changes of settings. The recovery reports a setting that reverts to this value,
	// just as it reports a duration that becomes longer.
	Lax string

	// Strict is the most restrictive value of a setting that has more than two possible values.
	Strict string

	// IsMinimum is true if the setting is a required minimum, so that a lower number is more
	// permissive.
	IsMinimum bool

	// Warnings and Notes map a value of the setting to a message, which is written to the job's log
	// when the setting is changed to that value.
	Warnings, Notes map[string]string
}

// Kind is the type of a setting's value.
type Kind int

// The types of value that a setting can have.
const (
	Number   Kind = iota + 1
	Duration      // a duration in whole seconds
	Days          // a Duration that is shown in days
	Word          // one of Setting.Words
	Switch        // Yes or No
	Text          // the cluster's IP address or its network device, which are parsed separately
)

// Place is a bit set of the data structures that contain a setting. In addition, every setting appears
// in the response to GET /2/info.
type Place uint8

// The data structures in which a setting can appear.
const (
	InParams Place = 1 << iota // state.Params, state.ParamsPatch and wire.ClusterModify
	InInit                     // rpc.InitRequest
	InMap                      // candmap.Map, once the cluster has reached Setting.Level
	InRoster                   // candmap.Settings
	InMarks                    // hashes in the roster; a cluster recovery reads a Switch's value from them
)

// Access says which changes a caller of the remote API may make.
type Access int

// The levels of access that the remote API can have to a setting. The zero value, RootOnly, allows no
// change through the API.
const (
	RootOnly Access = iota
	MayLower
	MayChange
)

// The two values of a setting of kind Switch.
const (
	Yes = "yes"
	No  = "no"
)

// Value is the value of a setting. Numeric settings use Number, which holds seconds for a duration. All
// other settings use Word.
type Value struct {
	Number int64
	Word   string
}

// FromDuration converts d to a Value, truncated to whole seconds.
func FromDuration(d time.Duration) Value { return Value{Number: int64(d / time.Second)} }

// FromWord converts a string to the Value of a setting of kind Word.
func FromWord[T ~string](word T) Value { return Value{Word: string(word)} }

// FromBool converts a bool to the Value of a setting of kind Switch: Yes or No.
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

// List returns all settings, in the order in which "gnt-cluster info" shows them.
func List() []*Setting { return slices.Clone(table) }

// ListIn returns the settings that appear in any of the data structures in the set p.
func ListIn(p Place) []*Setting {
	return slices.DeleteFunc(List(), func(s *Setting) bool { return !s.IsIn(p) })
}

// IsIn reports whether the setting appears in any of the data structures in the set p.
func (s *Setting) IsIn(p Place) bool { return s.In&p != 0 }

// IsDuration reports whether the value is a number of seconds.
func (s *Setting) IsDuration() bool { return s.Kind == Duration || s.Kind == Days }

// Name returns the setting's name for messages.
func (s *Setting) Name() string { return strings.ReplaceAll(s.Flag, "-", " ") }

// Format formats v in the syntax that the setting's command-line option accepts.
func (s *Setting) Format(v Value) string {
	switch {
	case s.IsDuration():
		return v.Duration().String()
	case s.Kind == Number:
		return fmt.Sprint(v.Number)
	}
	return v.Word
}

// Check returns an error if v is not an acceptable new value for the setting.
func (s *Setting) Check(v Value) error { return s.checkValue(v, s.Min) }

// CheckStored returns an error if the replicated state must not contain v as the setting's value. Every
// replica applies this check to the whole raft log, so the range of a setting must not change once it
// has been released.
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

// IsSafeguard reports whether the setting affects security, in that some of its values are more
// permissive than others.
func (s *Setting) IsSafeguard() bool { return s.IsDuration() || s.Lax != "" || s.IsMinimum }

// RateLaxity returns a score for comparing values of the setting. The more permissive v is, the higher
// the score.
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

// FindValueLevel returns the feature level that the cluster needs before the setting can be set to v.
func (s *Setting) FindValueLevel(v Value) int { return max(s.Level, s.WordLevels[v.Word]) }
