package sshkeys

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// Zone loads the machine's current time zone from the given file, such as /etc/localtime. The result is
// the zone that a newly started program would use. time.Local may be out of date, because Go reads the
// file only once per process.
func Zone(localtime string) (*time.Location, error) {
	data, err := os.ReadFile(localtime)
	if errors.Is(err, fs.ErrNotExist) {
		return time.UTC, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read time zone: %w", err)
	}
	return time.LoadLocationFromTZData("Local", data)
}

// ZoneOf returns the time zone of a program whose TZ environment variable is tz; see tzset(3).
func ZoneOf(tz string) (*time.Location, error) {
	tz = strings.TrimPrefix(tz, ":")
	if filepath.IsAbs(tz) {
		return Zone(tz)
	}
	if zone, err := time.LoadLocation(tz); err == nil && tz != "Local" { // an empty tz means UTC
		return zone, nil
	}

	// Treat tz as a POSIX rule, such as CET-1CEST,M3.5.0,M10.5.0/3. Go parses such rules in the footer
	// of a time zone file (RFC 9636), so wrap it in a minimal file.
	header := "TZif2" + strings.Repeat("\x00", 15)
	counts := func(types, chars byte) string {
		return strings.Repeat("\x00", 16) + string([]byte{0, 0, 0, types, 0, 0, 0, chars})
	}
	data := header + counts(0, 0) + header + counts(1, 4) + "\x00\x00\x00\x00\x00\x00" + "UTC\x00" + "\n" + tz + "\n"

	zone, err := time.LoadLocationFromTZData(tz, []byte(data))
	if err == nil {
		// Go silently falls back to UTC if it cannot parse the rule, so accept UTC only if tz asks for
		// it.
		if name, _ := time.Now().In(zone).Zone(); name != "UTC" || strings.HasPrefix(tz, name) {
			return zone, nil
		}
	}
	return nil, fmt.Errorf("time zone %.60q is not known", tz)
}

// findStandardZone returns a fixed zone with the standard (non-DST) offset of t's location. sshd uses
// this offset to interpret an expiry-time without a Z suffix.
func findStandardZone(t time.Time) *time.Location {
	// Step back until t is in standard time. Daylight saving time may span several consecutive zone
	// periods.
	for range 4 {
		if start, _ := t.ZoneBounds(); t.IsDST() && !start.IsZero() {
			t = start.Add(-time.Second)
		}
	}
	return time.FixedZone(t.Zone())
}

// parseStandardTime parses a local time in the given zone. Like sshd, it ignores daylight saving time.
func parseStandardTime(layout, text string, zone *time.Location) (time.Time, error) {
	near, err := time.ParseInLocation(layout, text, zone)
	if err != nil || zone == time.UTC {
		return near, err
	}
	t, err := time.ParseInLocation(layout, text, findStandardZone(near))
	return t.In(zone), err
}
