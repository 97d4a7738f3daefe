package usertext

import (
	"errors"
	"strings"
	"time"
)

// TimeLayout is the layout of times in the human-readable output of commands.
const TimeLayout = "2006-01-02 15:04:05 -0700"

// clockLayouts are the accepted layouts of a date with a time of day. The last two are the formats of
// sshd's expiry-time option.
var clockLayouts = []string{time.DateTime, "2006-01-02 15:04", "2006-01-02T15:04:05", "2006-01-02T15:04", "20060102150405", "200601021504"}

// dateLayouts are the accepted layouts of a date without a time of day. Such a date means the beginning
// of that day.
var dateLayouts = []string{time.DateOnly, "20060102"}

// zoneLayouts are the accepted layouts of a time zone suffix. Zone names other than UTC are not
// accepted, because they are ambiguous.
var zoneLayouts = []string{"Z07:00", " Z07:00", "Z0700", " Z0700", " UTC"}

// Errors of ParseTime.
var (
	ErrTime   = errors.New(`want a time such as 2027-03-01, "2027-03-01 18:00" or 2027-03-01T18:00:00Z`)
	ErrNoZone = errors.New(`want a time with its offset, such as "2027-03-01 18:00 +0100" or 2027-03-01T18:00:00Z`)
)

// maxTimeLength is the length of the longest text that ParseTime reads.
const maxTimeLength = 1000

// ParseTime parses a time in any format that Rolekey prints or writes: RFC 3339, TimeLayout, and the
// formats of sshd and of Ganeti's job logs. The seconds, the time of day and the UTC offset are
// optional. A time without an offset is interpreted in the given location. If the location is nil, such
// a time is rejected.
func ParseTime(text string, local *time.Location) (time.Time, error) {
	if len(text) > maxTimeLength {
		return time.Time{}, ErrTime
	}

	text = strings.Join(strings.Fields(text), " ")
	if t, ok := parseFirst(zonedLayouts(), text, time.UTC); ok {
		return t, nil
	}

	if local == nil {
		return time.Time{}, ErrNoZone
	}
	for _, layouts := range [][]string{clockLayouts, dateLayouts, {time.ANSIC}} {
		if t, ok := parseFirst(layouts, text, local); ok {
			return t, nil
		}
	}
	return time.Time{}, ErrTime
}

// zonedLayouts returns all accepted time layouts that include a time zone.
func zonedLayouts() (layouts []string) {
	for _, clock := range clockLayouts {
		for _, zone := range zoneLayouts {
			layouts = append(layouts, clock+zone)
		}
	}
	for _, date := range dateLayouts {
		layouts = append(layouts, date+"Z", date+" UTC")
	}
	return layouts
}

// parseFirst parses text with the first layout that matches, and reports whether any did.
func parseFirst(layouts []string, text string, zone *time.Location) (time.Time, bool) {
	for _, layout := range layouts {
		if t, err := time.ParseInLocation(layout, text, zone); err == nil && hasAllDigits(layout, text) {
			return t, true
		}
	}
	return time.Time{}, false
}

// hasAllDigits reports whether the text and the layout begin with the same number of digits. Package
// time accepts an hour of one digit, which is ambiguous in the forms without separators.
func hasAllDigits(layout, text string) bool {
	count := func(s string) int { return len(s) - len(strings.TrimLeft(s, "0123456789")) }
	return count(text) == count(layout)
}
