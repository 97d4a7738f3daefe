package sshfiles

import (
	"os"
	"testing"
	"time"

	ct "rolekey/candmap/candmaptest"
)

// The expiry of authorized keys: a stale node never prolongs trust.
func TestG4Expiry(t *testing.T) {
	m := ct.Map(1)
	lease := m.SSHLease()
	now := ct.Epoch0.Add(time.Hour)
	for name, c := range map[string]struct {
		until   time.Time
		trust   Trust
		changed bool
		want    time.Time
	}{
		"first":                      {time.Time{}, Trust{true, now}, true, now.Add(lease)},
		"fresh, most is left":        {now.Add(lease * 3 / 4), Trust{true, now}, false, now.Add(lease * 3 / 4)},
		"fresh, half-life passed":    {now.Add(lease/2 - time.Second), Trust{true, now}, false, now.Add(lease)},
		"fresh, lines change":        {now.Add(lease * 3 / 4), Trust{true, now}, true, now.Add(lease)},
		"fresh, lease was shortened": {now.Add(2 * lease), Trust{true, now}, false, now.Add(lease)},
		"stale, lines change":        {now.Add(time.Minute), Trust{false, now.Add(-time.Hour)}, true, now.Add(time.Minute)},
		"stale, almost over":         {now.Add(time.Second), Trust{false, now.Add(-time.Hour)}, false, now.Add(time.Second)},
		"stale, own clock corrected": {now.AddDate(-10, 0, 0), Trust{false, now.Add(-time.Hour)}, false, now.Add(lease - time.Hour)},
		"stale after a restart":      {time.Time{}, Trust{false, now.Add(-time.Hour)}, true, now.Add(lease - time.Hour)},
		"stale for longer than it":   {time.Time{}, Trust{false, now.Add(-2 * lease)}, true, now.Add(-lease)},
		"stale, lease was shortened": {now.Add(2 * lease), Trust{false, now.Add(-time.Hour)}, false, now.Add(lease - time.Hour)},
	} {
		if got := computeExpiry(m, c.until, now, c.trust, c.changed); !got.Equal(c.want) {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

// TestG4RetriesKeepTheExpiry: a write that fails may still change lines in place. Its retries
// must not move their expiry beyond the time that the cluster was told.
func TestG4RetriesKeepTheExpiry(t *testing.T) {
	m, v, now := newMachine(t), view(time.Hour), time.Now()
	m.cfg.Now = func() time.Time { return now }
	m.Files = New(m.cfg)
	if err := os.MkdirAll(m.keys, 0o700); err != nil { // no file can take its place
		t.Fatal(err)
	}
	if m.Authorize(t.Context(), v, fresh()) == nil {
		t.Fatal("the keys were written")
	}
	told := m.Expires()
	now = now.Add(time.Minute)
	if m.Authorize(t.Context(), v, fresh()) == nil || told.IsZero() || !m.Expires().Equal(told) {
		t.Errorf("the cluster was told %v, and a retry moves that to %v", told, m.Expires())
	}
}
