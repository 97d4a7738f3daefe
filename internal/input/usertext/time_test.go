package usertext

import (
	"errors"
	"testing"
	"time"

	"pgregory.net/rapid"

	_ "rolekey/tests/harness/seeded"
)

var berlin = time.FixedZone("CET", 3600)

func TestParseTime(t *testing.T) {
	for text, want := range map[string]string{
		"2027-03-01 18:00 +0200": "2027-03-01T16:00:00Z", "2027-03-01 18:00:00+02:00": "2027-03-01T16:00:00Z", " 2027-03-01  18:00 UTC ": "2027-03-01T18:00:00Z",
		"20270301": "2027-02-28T23:00:00Z", "20270301Z": "2027-03-01T00:00:00Z", "202703011800": "2027-03-01T17:00:00Z", "2027-03-01 8:00": "2027-03-01T07:00:00Z",
		"": "", "01/03/2027": "", "2027-02-30": "", "2027-03-01 18:00 EST": "", "20270301800": "", "1803859200": "", "2027-03-01 or later": "",
	} {
		got, err := ParseTime(text, berlin)
		if (err == nil) != (want != "") || err == nil && got.UTC().Format(time.RFC3339) != want {
			t.Errorf("%q: %v, %v, want %q", text, got, err, want)
		}
	}
	if _, err := ParseTime("2027-03-01 18:00", nil); !errors.Is(err, ErrNoZone) {
		t.Errorf("a local time without a zone: %v", err)
	}
}

// TestPrintedTimesAreRead: every form in which Rolekey prints a time means the same when it is typed.
func TestPrintedTimesAreRead(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		at := time.Unix(rapid.Int64Range(1e9, 7e9).Draw(t, "seconds"), 0).In(berlin)
		for _, text := range []string{
			at.Format(TimeLayout), at.Format(time.RFC3339), at.UTC().Format(time.RFC3339Nano), at.Format(time.ANSIC),
			at.Format("20060102150405"), at.UTC().Format("20060102150405Z"),
		} {
			if got, err := ParseTime(text, berlin); err != nil || !got.Equal(at) {
				t.Fatalf("%q: %v, %v", text, got, err)
			}
		}
	})
}

func TestParseDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{"0": 0, "1y": 365 * day, "4w": 28 * day, "1d12h": 36 * time.Hour, "1.5d": 36 * time.Hour, "-1h": -time.Hour} {
		if got, err := ParseDuration(text); err != nil || got != want {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
	for text, want := range map[string]error{
		"": ErrDuration, "90": ErrDuration, "d": ErrDuration, "1M": ErrDuration, "1d12": ErrDuration, "1,5h": ErrDuration, "1d-1h": ErrDuration,
		"213504d": ErrLongDuration, "200y200y": ErrLongDuration, "99999999999999999999999s": ErrLongDuration,
	} {
		if got, err := ParseDuration(text); !errors.Is(err, want) {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
}

// FuzzParseDuration: what package time accepts keeps its meaning.
func FuzzParseDuration(f *testing.F) {
	for _, text := range []string{"1h30m", "+.5s", "1.s", "010m", "-2µs3ns"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := ParseDuration(text)
		want, refused := time.ParseDuration(text)
		if refused != nil || len(text) > maxDurationLength || errors.Is(err, ErrLongDuration) {
			return
		}
		if rounding := time.Duration(len(text)); err != nil || (got-want).Abs() > rounding {
			t.Errorf("%q: %v, %v, want %v", text, got, err, want)
		}
	})
}
