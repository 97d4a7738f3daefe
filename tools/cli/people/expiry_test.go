package people

import (
	"testing"
	"time"

	"rolekey/masterd/rapi/wire"
)

func TestParseUntil(t *testing.T) {
	now := time.Date(2026, 12, 23, 12, 0, 0, 0, time.Local)
	for text, want := range map[string]string{
		"2027-03-01T18:00:00Z": "2027-03-01T18:00:00Z", "2027-03-01": "2027-02-28T23:00:00Z", "2027-03-01 18:00": "2027-03-01T17:00:00Z",
		"2027-03-01T18:00": "2027-03-01T17:00:00Z", "90d": "2027-03-23T11:00:00Z", "12h": "2026-12-23T23:00:00Z", "2w": "2027-01-06T11:00:00Z", "1h30m": "2026-12-23T12:30:00Z",
		"2027-03-01 00:00:00 +0000": "2027-03-01T00:00:00Z", "20270301": "2027-02-28T23:00:00Z", "20270301180000Z": "2027-03-01T18:00:00Z",
		"1y": "2027-12-23T11:00:00Z", "1d12h": "2026-12-24T23:00:00Z", "213504d": "", "200y": "", "2200-01-02": "",
		"2026-12-23": "", "2026-12-23 11:59": "", "-1h": "", "0d": "", "tomorrow": "", "90": "", "01.03.2027": "", "": "", "never ": "",
	} {
		got, err := parseUntil(text, now)
		if (err == nil) != (want != "") || err == nil && got.Format(time.RFC3339) != want {
			t.Errorf("%q: %v, %v, want %q", text, got, err, want)
		}
	}
}

func TestExpiredAccess(t *testing.T) {
	until := time.Date(2199, 3, 1, 17, 0, 0, 0, time.UTC)
	if end := formatAccessExpiry(wire.Person{Until: &until}, until); end != "2199-03-01 18:00:00 +0100 (expired)" {
		t.Errorf("an end that has come: %s", end)
	}
}
