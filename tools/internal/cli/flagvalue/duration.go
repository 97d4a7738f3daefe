package flagvalue

import (
	"fmt"
	"strings"
	"time"

	"rolekey/internal/input/usertext"
)

// Duration is a flag for a duration, also in days, weeks and years.
type Duration struct{ To *time.Duration }

// String implements pflag.Value.
func (v Duration) String() string {
	if v.To == nil || *v.To == 0 {
		return ""
	}
	return FormatDuration(*v.To)
}

// Set implements pflag.Value.
func (v Duration) Set(s string) (err error) {
	*v.To, err = usertext.ParseDuration(s)
	return err
}

// Type implements pflag.Value.
func (Duration) Type() string { return "duration" }

// FormatDuration formats a duration, in days if it has whole ones.
func FormatDuration(d time.Duration) string {
	if day := 24 * time.Hour; d%day == 0 {
		return fmt.Sprintf("%dd", d/day)
	}
	return FormatSeconds(uint32(d / time.Second))
}

// FormatSeconds formats a duration without zero parts at its end.
func FormatSeconds(n uint32) string {
	s := (time.Duration(n) * time.Second).String()
	if n >= 60 {
		s = strings.TrimSuffix(s, "0s")
	}
	if n >= 3600 {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}
