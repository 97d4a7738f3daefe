package people

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"rolekey/internal/input/usertext"
	"rolekey/tools/cli/core"
	"rolekey/tools/console"
)

// parseUntil parses the value of --until, which is either a time or a duration counted from now. The
// time must be in the future.
func parseUntil(text string, now time.Time) (*time.Time, error) {
	t, err := usertext.ParseTime(text, time.Local)
	if err != nil {
		var d time.Duration
		d, err = usertext.ParseDuration(text)
		t = now.Add(d)
	}

	switch {
	case errors.Is(err, usertext.ErrLongDuration), err == nil && t.UTC().Year() > LastYear:
		return nil, console.UsageErrorf("--until %.40q: want a time before the year %d, or never", text, LastYear+1)
	case err != nil:
		return nil, console.UsageErrorf("--until %.40q: %v, a duration such as 90d or 12h, or never", text, usertext.ErrTime)
	case !t.After(now):
		return nil, console.UsageErrorf("--until %s: %s is in the past", text, console.FormatTime(t))
	}

	t = t.UTC().Truncate(time.Second)
	return &t, nil
}

// warnOfMinutes warns about an --until value such as "6m", which means minutes although the user may
// have meant months.
func warnOfMinutes(a *core.App, text string) {
	const mostMonths = 24
	if n, err := strconv.Atoi(strings.TrimSuffix(text, "m")); err == nil && n <= mostMonths {
		a.PrintWarning("Warning: --until %s means minutes. For months, give days: --until %dd", text, 30*n)
	}
}

// LastYear is the latest year in which a person's access may expire. The cluster's state cannot store
// later times.
const LastYear = 2199
