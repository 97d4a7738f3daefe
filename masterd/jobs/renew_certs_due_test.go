package jobs

import (
	"testing"
	"time"
)

// TestReplaced: what was issued by a clock that was far ahead is replaced as well.
func TestReplaced(t *testing.T) {
	now := time.Date(2026, 11, 26, 12, 0, 0, 500e6, time.UTC)
	for issued, want := range map[time.Duration]bool{
		-time.Second: true, 0: true, time.Second: false, 3 * time.Second: false, time.Minute: true, 9000 * time.Hour: true,
	} {
		if got := mustReplace(now.Truncate(time.Second).Add(issued), now, now); got != want {
			t.Errorf("issued %s from now: %v", issued, got)
		}
	}
}
