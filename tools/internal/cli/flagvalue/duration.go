package flagvalue

import (
	"time"

	"rolekey/internal/input/usertext"
	"rolekey/tools/internal/cli/core"
	"rolekey/tools/internal/output"
)

// Duration is a flag for a duration, also in days, weeks and years.
type Duration struct{ To *time.Duration }

// String implements pflag.Value.
func (v Duration) String() string {
	if v.To == nil || *v.To == 0 {
		return ""
	}
	return output.FormatDuration(*v.To)
}

// Set implements pflag.Value.
func (v Duration) Set(s string) (err error) {
	*v.To, err = usertext.ParseDuration(s)
	return err
}

// Type implements pflag.Value.
func (Duration) Type() string { return "duration" }

// FormatSeconds formats a duration without zero parts at its end.
func FormatSeconds(n uint32) string { return output.FormatHours(time.Duration(n) * time.Second) }

// WholeSeconds converts a duration to seconds, as the map stores it.
func WholeSeconds(flag string, d time.Duration) (uint32, error) {
	if d <= 0 || d%time.Second != 0 || d > time.Duration(1<<31)*time.Second {
		return 0, core.UsageErrorf("--%s %s: want whole seconds, such as 3s or 2m", flag, d)
	}
	return uint32(d / time.Second), nil
}
