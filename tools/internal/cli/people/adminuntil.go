package people

import (
	"errors"
	"time"

	"rolekey/internal/input/usertext"
	"rolekey/tools/internal/cli/core"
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
	case errors.Is(err, usertext.ErrLongDuration), err == nil && t.UTC().Year() > LastYear:
		return nil, core.UsageErrorf("--until %.40q: want a time before the year %d, or never", text, LastYear+1)
	case err != nil:
		return nil, core.UsageErrorf("--until %.40q: %v, a duration such as 90d or 12h, or never", text, usertext.ErrTime)
	case !t.After(now):
		return nil, core.UsageErrorf("--until %s: %s is in the past", text, output.FormatTime(t))
	}
	t = t.UTC().Truncate(time.Second)
	return &t, nil
}

// LastYear is the last year that the cluster's state can hold.
const LastYear = 2199
