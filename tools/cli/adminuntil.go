package cli

import (
	"errors"
	"fmt"
	"time"

	"rolekey/internal/usertext"
)

// parseUntil reads a time, or a duration from now on.
func parseUntil(text string, now time.Time) (*time.Time, error) {
	t, err := usertext.ParseTime(text, time.Local)
	if err != nil {
		var d time.Duration
		d, err = usertext.ParseDuration(text)
		t = now.Add(d)
	}
	switch {
	case errors.Is(err, usertext.ErrLongDuration), err == nil && t.UTC().Year() > lastYear:
		return nil, usage("--until %.40q: want a time before the year %d, or never", text, lastYear+1)
	case err != nil:
		return nil, usage("--until %.40q: %v, a duration such as 90d or 12h, or never", text, usertext.ErrTime)
	case !t.After(now):
		return nil, usage("--until %s: %s is in the past", text, when(t))
	}
	t = t.UTC().Truncate(time.Second)
	return &t, nil
}

// lastYear is the last year that the cluster's state can hold.
const lastYear = 2199

// spanValue is a flag for a duration, also in days, weeks and years.
type spanValue struct{ to *time.Duration }

// String implements pflag.Value.
func (v spanValue) String() string {
	if v.to == nil || *v.to == 0 {
		return ""
	}
	return span(*v.to)
}

// Set implements pflag.Value.
func (v spanValue) Set(s string) (err error) {
	*v.to, err = usertext.ParseDuration(s)
	return err
}

// Type implements pflag.Value.
func (spanValue) Type() string { return "duration" }

// span formats a duration, in days if it has whole ones.
func span(d time.Duration) string {
	if day := 24 * time.Hour; d%day == 0 {
		return fmt.Sprintf("%dd", d/day)
	}
	return seconds(uint32(d / time.Second))
}

// localTime converts a time in a job's result for people. It returns other texts unchanged.
func localTime(text string) string {
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return when(t)
	}
	return text
}
