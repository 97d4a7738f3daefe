package logins

import (
	"testing"
	"time"
)

// TestBootTimeIgnoresPauses: a shifted time would make a login's file seem to be that of another.
func TestBootTimeIgnoresPauses(t *testing.T) {
	boot := time.Unix(1000, 0)
	for paused := range 4 {
		uptime, reads := time.Hour, 0
		sinceBoot := func() time.Duration {
			if reads == paused {
				uptime += time.Second
			}
			reads++
			return uptime
		}
		if got := findBootTime(func() time.Time { return boot.Add(sinceBoot()) }, sinceBoot); !got.Equal(boot) {
			t.Errorf("a pause before reading %d shifts it by %s", paused, got.Sub(boot))
		}
	}
}
