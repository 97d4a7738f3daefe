package auditlog

import (
	"testing"
	"time"
)

func TestParsePeriod(t *testing.T) {
	now := time.Date(2027, 3, 10, 12, 0, 0, 0, time.FixedZone("", 3600))
	for _, c := range []struct{ since, until, want string }{
		{"", "", "24h0m0s 0s"},
		{"7d", "", "168h0m0s 0s"},
		{"", "2d", "72h0m0s 48h0m0s"},
		{"2027-03-01", "", "2027-02-28T23:00:00Z 0s"},
		{"2027-03-01", "2027-03-01", "2027-02-28T23:00:00Z 2027-03-01T23:00:00Z"},
		{"", "2027-03-01 UTC", "2027-03-01T00:00:00Z 2027-03-02T00:00:00Z"},
		{"", "2027-03-01 00:00", "2027-02-27T23:00:00Z 2027-02-28T23:00:00Z"},
		{"2027-03-01T18:00:00.5Z", "2027-03-01 20:00:00 +0100", "2027-03-01T18:00:00.5Z 2027-03-01T19:00:00Z"},
		{"", "2027-03-31", "24h0m0s 2027-03-31T23:00:00Z"},
		{"", "today", "24h0m0s 2027-03-10T23:00:00Z"},
		{"", "Yesterday", "2027-03-08T23:00:00Z 2027-03-09T23:00:00Z"},
		{"yesterday", "now", "2027-03-08T23:00:00Z 0s"},
		{"today", "2 hours ago", "2027-03-09T23:00:00Z 2h0m0s"},
		{"", "+1h", "error"},
		{"1d", "2d", "error"},
		{"2027-03-11", "", "error"},
		{"-7d", "", "error"},
		{"7", "", "error"},
		{"", "tomorrow", "error"},
	} {
		got := "error"
		if p, err := parsePeriod(c.since, c.until, now); err == nil {
			got = formatParameter(p.Since) + " " + formatParameter(p.Until)
		}
		if got != c.want {
			t.Errorf("--since %q --until %q: %s, want %s", c.since, c.until, got, c.want)
		}
	}
}
