package cli

import (
	"errors"
	"fmt"
	"time"

	"rolekey/internal/input/usertext"
	"rolekey/tools/internal/output"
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
		return nil, usageErrorf("--until %.40q: want a time before the year %d, or never", text, lastYear+1)
	case err != nil:
		return nil, usageErrorf("--until %.40q: %v, a duration such as 90d or 12h, or never", text, usertext.ErrTime)
	case !t.After(now):
		return nil, usageErrorf("--until %s: %s is in the past", text, output.FormatTime(t))
	}
	t = t.UTC().Truncate(time.Second)
	return &t, nil
}

// lastYear is the last year that the cluster's state can hold.
const lastYear = 2199

// durationValue is a flag for a duration, also in days, weeks and years.
type durationValue struct{ to *time.Duration }

// String implements pflag.Value.
func (v durationValue) String() string {
	if v.to == nil || *v.to == 0 {
		return ""
	}
	return formatDuration(*v.to)
}

// Set implements pflag.Value.
func (v durationValue) Set(s string) (err error) {
	*v.to, err = usertext.ParseDuration(s)
	return err
}

// Type implements pflag.Value.
func (durationValue) Type() string { return "duration" }

// formatDuration formats a duration, in days if it has whole ones.
func formatDuration(d time.Duration) string {
	if day := 24 * time.Hour; d%day == 0 {
		return fmt.Sprintf("%dd", d/day)
	}
	return formatSeconds(uint32(d / time.Second))
}

// localizeTime converts a time in a job's result for people. It returns other texts unchanged.
func localizeTime(text string) string {
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return output.FormatTime(t)
	}
	return text
}
