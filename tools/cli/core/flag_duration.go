package core

import (
	"time"

	"rolekey/internal/input/usertext"
	"rolekey/tools/console"
)

// DurationFlag is a flag for a duration. Unlike pflag's own type, it also accepts days, weeks and years.
type DurationFlag struct{ To *time.Duration }

// String implements pflag.Value.
func (v DurationFlag) String() string {
	if v.To == nil || *v.To == 0 {
		return ""
	}
	return console.FormatDuration(*v.To)
}

// Set implements pflag.Value.
func (v DurationFlag) Set(s string) (err error) {
	*v.To, err = usertext.ParseDuration(s)
	return err
}

// Type implements pflag.Value.
func (DurationFlag) Type() string { return "duration" }

// FormatSeconds formats n seconds as a duration without trailing zero units, such as "2m" instead of
// "2m0s".
func FormatSeconds(n uint32) string { return console.FormatHours(time.Duration(n) * time.Second) }

// WholeSeconds converts the value d of an option to seconds, the unit that the candidate map uses. It
// returns a usage error unless d is a positive, whole number of seconds within range.
func WholeSeconds(flag string, d time.Duration) (uint32, error) {
	if d <= 0 || d%time.Second != 0 || d > time.Duration(1<<31)*time.Second {
		return 0, console.UsageErrorf("--%s %s: want whole seconds, such as 3s or 2m", flag, d)
	}
	return uint32(d / time.Second), nil
}
