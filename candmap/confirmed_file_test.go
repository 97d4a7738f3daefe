package candmap

import (
	"os"
	"testing"
	"time"
)

// TestReleasedConfirmedFile: the file is read and written as release 0.5.0 does. Only a wrong clock
// causes it, so the clusters of tests/upgrade have none.
func TestReleasedConfirmedFile(t *testing.T) {
	const released = "2026-12-01T10:00:00.000Z 2027-12-01T10:00:00.000Z\n"
	confirmed := time.Date(2026, 12, 1, 10, 0, 0, 0, time.UTC)
	last := confirmed.AddDate(1, 0, 0)
	s := OpenFileStore(t.TempDir())
	if err := s.SaveLast(last, confirmed); err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(s.joinPath("confirmed")); string(text) != released {
		t.Fatalf("the file has %q (%v), want %q", text, err, released)
	}
	if got, err := s.Load(); err != nil || !got.Confirmed.Equal(confirmed) {
		t.Errorf("the file is read as %v (%v), want %v", got.Confirmed, err, confirmed)
	}
}
