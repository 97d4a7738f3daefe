package auditlog

import (
	"fmt"
	"strings"
	"time"

	"rolekey/internal/input/usertext"
	"rolekey/tools/console"
)

// defaultPeriod is the length of the period if --since is not given.
const defaultPeriod = 24 * time.Hour

// bound is the start or the end of a period.
type bound struct {
	time time.Time // by this machine's clock, if isRelative is set

	// If isRelative is set, the user gave the bound as the duration "ago" before now.
	isRelative bool
	ago        time.Duration
}

// formatParameter formats b for the remote API. A duration stays a duration, so that the master's clock
// decides, and a wrong clock on a workstation does not matter.
func (b bound) formatParameter() string {
	if b.isRelative {
		return b.ago.String()
	}
	return b.time.UTC().Format(time.RFC3339Nano)
}

// period is the time that a search covers. It includes its start, but not its end.
type period struct{ since, until bound }

// String describes the period for messages.
func (p period) String() string {
	return fmt.Sprintf("from %s to %s", console.FormatTime(p.since.time), console.FormatTime(p.until.time))
}

// parsePeriod parses the values of --since and --until, which may be empty. Times without an offset are
// in the time zone of now. A date in --until includes that day.
func parsePeriod(since, until string, now time.Time) (p period, err error) {
	p.until = bound{time: now, isRelative: true}
	if until != "" {
		if p.until, err = parseBound("until", until, now); err != nil {
			return p, err
		}
		if isDate(until) {
			p.until.time = p.until.time.AddDate(0, 0, 1)
		}
	}

	p.since = bound{p.until.time.Add(-defaultPeriod), p.until.isRelative, p.until.ago + defaultPeriod}
	if since != "" {
		if p.since, err = parseBound("since", since, now); err != nil {
			return p, err
		}
	}

	if !p.since.time.Before(p.until.time) {
		return p, console.UsageErrorf("The period %s is empty: --since must be earlier than --until, whose default is now", p)
	}
	return p, nil
}

// parseBound parses the value of an option that is either a time or a duration before now.
func parseBound(option, text string, now time.Time) (bound, error) {
	if t, err := usertext.ParseTime(text, now.Location()); err == nil {
		return bound{time: t}, nil
	}

	ago, err := usertext.ParseDuration(text)
	if err != nil || ago < 0 {
		return bound{}, console.UsageErrorf("--%s %.40q: %v, or a duration before now such as 12h or 7d", option, text, usertext.ErrTime)
	}
	return bound{now.Add(-ago), true, ago}, nil
}

// isDate reports whether text is a date without a time of day, in a form that usertext.ParseTime accepts.
func isDate(text string) bool {
	text = strings.TrimRight(strings.TrimSpace(text), " ZUTC")
	_, errLong := time.Parse(time.DateOnly, text)
	_, errShort := time.Parse("20060102", text)
	return errLong == nil || errShort == nil
}
