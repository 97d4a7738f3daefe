package safetext

import (
	"errors"
	"io"
	"sync"
	"testing"
)

// TestConcurrentWrites needs the race detector to find an unguarded access.
func TestConcurrentWrites(t *testing.T) {
	_, closed := io.Pipe()
	closed.Close()
	w := &Writer{Out: closed}

	var all sync.WaitGroup
	for range 4 {
		all.Go(func() { _, _ = io.WriteString(w, "text") })
	}
	all.Wait()

	if err := Lost(w); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("got %v, want %v", err, io.ErrClosedPipe)
	}
}
