package consensus

import (
	"testing"
	"time"
)

// TestPauses: pauses double up to the longest one. After a long quiet time they are short
// again.
func TestPauses(t *testing.T) {
	start := time.Unix(1000, 0)
	p := newPauses(time.Second, 5*time.Second)
	for _, c := range []struct {
		at      time.Duration
		begins  bool
		running bool // for the same server, right before
	}{
		{0, true, false},
		{500 * time.Millisecond, false, true},
		{time.Second, true, false}, // until 3 s
		{2999 * time.Millisecond, false, true},
		{3 * time.Second, true, false}, // until 7 s
		{7 * time.Second, true, false}, // until 12 s, not 15 s
		{12 * time.Second, true, false},
		{23 * time.Second, true, false}, // six seconds after its end: until 24 s
		{24 * time.Second, true, false},
	} {
		now := start.Add(c.at)
		if got := p.isPaused("a", now); got != c.running {
			t.Errorf("at %v a pause runs: %v", c.at, got)
		}
		if got := p.beginPause("a", now); got != c.begins {
			t.Errorf("at %v a pause begins: %v", c.at, got)
		}
	}
	if p.isPaused("b", start) {
		t.Error("another server has a pause")
	}
	p.resetPause("a")
	if p.isPaused("a", start.Add(24*time.Second)) {
		t.Error("a pause runs that was forgotten")
	}
}
