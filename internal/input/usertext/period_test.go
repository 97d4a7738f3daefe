package usertext

import (
	"errors"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

// night is a time at which the day in Berlin is not that in UTC.
var night = time.Date(2027, 3, 10, 0, 30, 0, 0, berlin)

func TestParseMomentReadsAges(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"now": 0, "NOW": 0, "0": 0, "7d": 7 * day, "1d12h": 36 * time.Hour, "168h0m0s": 7 * day, "5ms": 5 * time.Millisecond,
		"2 hours ago": 2 * time.Hour, " 2  Hours  AGO ": 2 * time.Hour, "2h ago": 2 * time.Hour, "2hours": 2 * time.Hour,
		"1 second ago": time.Second, "30 secs ago": 30 * time.Second, "1 minute ago": time.Minute, "5 min ago": 5 * time.Minute,
		"an hour ago": time.Hour, "a day ago": day, "1.5 days ago": 36 * time.Hour, "2 weeks ago": 14 * day,
		"1 month ago": 30 * day, "2 years ago": 730 * day, "1 hour 30 minutes ago": 90 * time.Minute,
	} {
		m, err := ParseMoment(text, night)
		if err != nil || !m.IsRelative || m.Ago != want || !m.Time.Equal(night.Add(-want)) {
			t.Errorf("%q: got %+v, %v, want %v ago", text, m, err, want)
		}
	}
}

func TestParseMomentRefuses(t *testing.T) {
	for text, want := range map[string]error{
		"": ErrMoment, "ago": ErrMoment, "7": ErrMoment, "2 ago": ErrMoment, "hours ago": ErrMoment, "1M": ErrMoment, "2 hs": ErrMoment,
		"in 2 hours": ErrMoment, "2 hours ago ago": ErrMoment, "tomorrow": ErrMoment, "2027-02-30": ErrMoment, "1d-1h": ErrMoment,
		"+1h": ErrSign, " +2 hours ago": ErrSign, "-7d": ErrSign, "1969-12-01": ErrEarly, "0001-01-01T00:00:00Z": ErrEarly,
		"300 years ago": ErrLongDuration, "200y 200y": ErrLongDuration, strings.Repeat("1s", 600): ErrMoment,
	} {
		if m, err := ParseMoment(text, night); !errors.Is(err, want) {
			t.Errorf("%.40q: got %+v, %v, want %v", text, m, err, want)
		}
	}
}

func TestParseDayCountsInUTC(t *testing.T) {
	for text, want := range map[string]string{
		"today": "2027-03-09", "now": "2027-03-09", "Yesterday": "2027-03-08", "2 days ago": "2027-03-07",
		"20270109": "2027-01-09", "2027-01-09": "2027-01-09", "2027-01-09 00:30 +0100": "2027-01-08",
	} {
		if got, err := ParseDay(text, night); err != nil || got.Format(time.RFC3339) != want+"T00:00:00Z" {
			t.Errorf("%q: got %v, %v, want %s", text, got, err, want)
		}
	}
}

func TestDaysFollowDaylightSavingTime(t *testing.T) {
	// On 5 September 2027, the clocks of this zone jump from 00:00 to 01:00.
	zone, err := time.LoadLocation("America/Santiago")
	if err != nil {
		t.Fatal(err)
	}
	now := time.Date(2027, 9, 6, 12, 0, 0, 0, zone)

	for _, text := range []string{"yesterday", "2027-09-05"} {
		m, err := ParseMoment(text, now)
		p := MakePeriod(m, m, now)
		if length := p.Until.Time.Sub(p.Since.Time); err != nil || p.Since.Time.Day() != 5 || length != 23*time.Hour {
			t.Errorf("%s: got %+v, %v, want the 23 hours of that day", text, p, err)
		}
	}
}
