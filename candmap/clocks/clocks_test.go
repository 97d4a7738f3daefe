package clocks

import (
	"testing"
	"time"
)

func TestFindAllowance(t *testing.T) {
	for _, c := range []struct {
		level       int
		lease, want time.Duration
	}{
		{8, 2 * time.Minute, 2 * time.Second},
		{9, 2 * time.Second, 2 * time.Second},
		{9, 20 * time.Second, 5 * time.Second},
		{9, 2 * time.Minute, 30 * time.Second},
		{9, 24 * time.Hour, 30 * time.Second},
	} {
		if got := FindAllowance(c.level, c.lease); got != c.want {
			t.Errorf("level %d, lease %s: %s, want %s", c.level, c.lease, got, c.want)
		}
	}
}

func TestReadingDiffersOnlyIfCertain(t *testing.T) {
	arrived := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	for _, c := range []struct {
		name     string
		reported time.Time
		took     time.Duration
		differs  bool
	}{
		{"a slow answer", arrived.Add(-9 * time.Second), 10 * time.Second, false},
		{"behind the request", arrived.Add(-13 * time.Second), 10 * time.Second, true},
		{"ahead of the answer", arrived.Add(3 * time.Second), 10 * time.Second, true},
		{"at the limit", arrived.Add(2 * time.Second), 0, false},
		{"the year 9999", arrived.AddDate(7973, 0, 0), time.Second, true},
		{"the year 2", arrived.AddDate(-2024, 0, 0), time.Second, true},
	} {
		if got := MakeReading("node2", c.reported, arrived, c.took).DiffersFrom(Reading{}, 2*time.Second); got != c.differs {
			t.Errorf("%s: differs is %t", c.name, got)
		}
	}
}
