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

// Zone returns the local time of a program that starts now, according to the
// setting of the machine, such as /etc/localtime. Go itself reads that setting only
// once in the life of a process.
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

// ZoneOf returns the local time of a program with this value of TZ in its
// environment; see tzset(3).
func ZoneOf(tz string) (*time.Location, error) {
	tz = strings.TrimPrefix(tz, ":")
	if filepath.IsAbs(tz) {
		return Zone(tz)
	}
	if zone, err := time.LoadLocation(tz); err == nil && tz != "Local" { // "" is UTC
		return zone, nil
	}
	// A rule, such as CET-1CEST,M3.5.0,M10.5.0/3. Go reads one at the end of a
	// time zone file (RFC 9636), of which this is the smallest.
	header := "TZif2" + strings.Repeat("\x00", 15)
	counts := func(types, chars byte) string {
		return strings.Repeat("\x00", 16) + string([]byte{0, 0, 0, types, 0, 0, 0, chars})
	}
	data := header + counts(0, 0) + header + counts(1, 4) + "\x00\x00\x00\x00\x00\x00" + "UTC\x00" + "\n" + tz + "\n"
	zone, err := time.LoadLocationFromTZData(tz, []byte(data))
	if err == nil { // what Go does not understand it takes for UTC
		if name, _ := time.Now().In(zone).Zone(); name != "UTC" || strings.HasPrefix(tz, name) {
			return zone, nil
		}
	}
	return nil, fmt.Errorf("time zone %.60q is not known", tz)
}

// findStandardZone returns the standard time of t's zone. Without a Z, sshd reads expiry-time in it.
func findStandardZone(t time.Time) *time.Location {
	for range 4 { // a summer time may have several periods
		if start, _ := t.ZoneBounds(); t.IsDST() && !start.IsZero() {
			t = start.Add(-time.Second)
		}
	}
	return time.FixedZone(t.Zone())
}

// parseStandardTime reads a time without a zone as sshd does.
func parseStandardTime(layout, text string, zone *time.Location) (time.Time, error) {
	near, err := time.ParseInLocation(layout, text, zone)
	if err != nil || zone == time.UTC {
		return near, err
	}
	t, err := time.ParseInLocation(layout, text, findStandardZone(near))
	return t.In(zone), err
}

// Unrepeated returns the nearest times to t, one not after and one not before it,
// whose text in local time is unambiguous. Both are t, except in the two hours that
// have the same text when clocks are set back.
//
// Deprecated: Expiry times are written in standard time, in which no hour repeats.
func Unrepeated(t time.Time, zone *time.Location) (before, after time.Time) {
	start, end := t.In(zone).ZoneBounds()
	for _, change := range []time.Time{start, end} {
		if change.IsZero() {
			continue
		}
		_, old := change.Add(-time.Second).Zone()
		_, now := change.Zone()
		back := time.Duration(old-now) * time.Second
		if back > 0 && !t.Before(change.Add(-back)) && t.Before(change.Add(back)) {
			return change.Add(-back - time.Second), change.Add(back)
		}
	}
	return t, t
}
