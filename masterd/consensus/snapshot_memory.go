package consensus

import (
	"bytes"
	"errors"
	"io"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/masterd/state"
)

// This file reads snapshots with as few copies as possible, and returns their memory afterwards.

const (
	// minRelease is the size, in bytes, of the smallest snapshot that is worth a garbage collection.
	minRelease = 1 << 20

	// releaseDelay gives the callers of releaseMemory time to finish, and so to drop their references.
	releaseDelay = time.Second
)

var errTooLong = errors.New("it is longer than its stated size")

// releaseMemory schedules the return of unused memory to the operating system, after work on size bytes
// of state. On its own, the runtime of an idle process keeps that memory for many minutes.
func releaseMemory(size int64) {
	if size < minRelease {
		return
	}
	time.AfterFunc(releaseDelay, func() {
		runtime.GC() // encoding/json keeps its buffers in a sync.Pool, which survives one collection
		debug.FreeOSMemory()
	})
}

// DropState schedules the return of a large state's memory to the operating system. Call it after Close,
// and only if this node has been demoted. State then returns an empty state, as on a new candidate, so
// that a remaining reference to n does not keep the state in memory.
func (n *Node) DropState() {
	size := n.fsm.volume.Load()
	if size < minRelease {
		return
	}
	time.AfterFunc(releaseDelay, func() {
		n.fsm.setState(state.New())
		releaseMemory(size)
	})
}

// appendExactly returns a new slice with the bytes of start, followed by the content of r. It returns an
// error unless r has exactly size bytes. The caller must have checked that size is reasonable.
func appendExactly(start []byte, r io.Reader, size int64) ([]byte, error) {
	b := make([]byte, int64(len(start))+size)
	if _, err := io.ReadFull(r, b[copy(b, start):]); err != nil {
		return nil, err
	}

	// Read on to io.EOF, because only that shows that an encrypted stream is complete.
	switch _, err := io.ReadFull(r, make([]byte, 1)); err {
	case io.EOF:
		return b, nil
	case nil:
		return nil, errTooLong
	default:
		return nil, err
	}
}

// readStoredSnapshot returns the content of r, but at most one byte more than maxSnapshot. If r comes
// from Snapshots.Open, the size is known, and only one buffer is allocated.
func readStoredSnapshot(r io.Reader) ([]byte, error) {
	if o := findStoredSnapshot(r); o != nil && o.size <= maxSnapshot {
		return appendExactly(nil, r, o.size)
	}
	return io.ReadAll(io.LimitReader(r, maxSnapshot+1))
}

// findStoredSnapshot returns the snapshot that r reads, or nil if r does not come from Snapshots.Open.
func findStoredSnapshot(r io.Reader) *openSnapshot {
	if w, ok := r.(raft.ReadCloserWrapper); ok {
		r = w.WrappedReadCloser()
	}
	o, _ := r.(*openSnapshot)
	return o
}

// compareContent compares the content of r with want. If they are equal, other is nil. Otherwise other
// yields the whole content of r, including the part that was read for the comparison.
func compareContent(r io.Reader, want []byte) (other io.Reader, err error) {
	chunk := make([]byte, 32<<10)
	for equal := 0; ; {
		n, err := r.Read(chunk)
		if err != nil && err != io.EOF {
			return nil, err
		}

		endsEarly := err == io.EOF && equal+n < len(want)
		if endsEarly || !bytes.HasPrefix(want[equal:], chunk[:n]) {
			return io.MultiReader(bytes.NewReader(want[:equal]), bytes.NewReader(chunk[:n]), r), nil
		}
		if err == io.EOF {
			return nil, nil
		}
		equal += n
	}
}
