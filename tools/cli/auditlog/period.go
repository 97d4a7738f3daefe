package auditlog

import (
	"fmt"
	"time"

	"rolekey/internal/input/usertext"
	"rolekey/tools/console"
)

// parsePeriod parses the values of --since and --until, which may be empty. Days, and times without an offset,
// are in the time zone of now.
func parsePeriod(sinceText, untilText string, now time.Time) (p usertext.Period, err error) {
	since, err := parseMoment("since", sinceText, now)
	if err != nil {
		return p, err
	}
	until, err := parseMoment("until", untilText, now)
	if err != nil {
		return p, err
	}

	p = usertext.MakePeriod(since, until, now)
	if !p.Since.Time.Before(p.Until.Time) {
		return p, console.UsageErrorf("The period %s is empty: --since must be earlier than --until, whose default is now", describePeriod(p))
	}
	return p, nil
}

// parseMoment parses the value of an option. It returns the zero Moment for an empty text.
func parseMoment(option, text string, now time.Time) (usertext.Moment, error) {
	if text == "" {
		return usertext.Moment{}, nil
	}

	m, err := usertext.ParseMoment(text, now)
	if err != nil {
		return m, console.UsageErrorf("--%s %.40q: %v", option, text, err)
	}
	return m, nil
}

// parseDay parses the value of --on, and returns the beginning of that day in UTC.
func parseDay(text string, now time.Time) (time.Time, error) {
	today := now.UTC().Format(time.DateOnly)
	if text == "" {
		return time.Time{}, console.UsageErrorf("Give the day with --on DATE, such as --on %s or --on yesterday", today)
	}

	day, err := usertext.ParseDay(text, now)
	if err != nil || day.Unix() < 0 {
		return day, console.UsageErrorf(`--on %.40q: want a day in UTC, such as %s, today, yesterday or "2 days ago"`, text, today)
	}
	return day, nil
}

// formatParameter formats m for the remote API, in a form that the masters of all releases accept. A duration stays
// a duration, so that the master's clock decides, and a wrong clock on a workstation does not matter.
func formatParameter(m usertext.Moment) string {
	if m.IsRelative {
		return m.Ago.String()
	}
	return m.Time.UTC().Format(time.RFC3339Nano)
}

// describePeriod describes p for messages.
func describePeriod(p usertext.Period) string {
	return fmt.Sprintf("from %s to %s", console.FormatTime(p.Since.Time), console.FormatTime(p.Until.Time))
}
