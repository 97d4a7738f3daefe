package consensus

import (
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"syscall"
	"time"

	bolt "go.etcd.io/bbolt"
	"golang.org/x/sys/unix"
)

const (
	// slowWrite is how much longer than the last one a write may take before it counts as hanging.
	slowWrite = 2 * time.Second
	// maxWrite is the longest write, of two syncs, for which the time limits allow.
	maxWrite = 3 * time.Second
	// slowMemory is how long a disk counts as too slow without another write that shows it.
	slowMemory = 20 * time.Second
)

// health records the results of the writes to a file.
type health struct {
	mu      sync.Mutex
	waiting int              // unfinished writes; the file accepts one at a time
	since   time.Time        // when the last write began or ended
	failed  error            // the result of the last write
	took    [2]time.Duration // of the last write and the one before, without the wait for other writes
}

func (h *health) beginWrite() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.waiting++
	if h.waiting == 1 {
		h.since = time.Now()
	}
}

func (h *health) endWrite(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.waiting--
	h.took = [2]time.Duration{time.Since(h.since), h.took[0]}
	h.since = time.Now()
	h.failed = err
}

// diskActivity is what a store's writes are doing.
type diskActivity struct {
	isWriting bool
	silence   time.Duration // since a write ended, or began on an idle disk
	write     time.Duration // how long the last one took, at most maxWrite; zero on a healthy disk
}

func (h *health) readActivity() diskActivity {
	const resolution = 50 * time.Millisecond
	h.mu.Lock()
	defer h.mu.Unlock()
	return diskActivity{h.waiting > 0, time.Since(h.since), min(h.took[0], maxWrite).Truncate(resolution)}
}

// checkWrites returns why writes do not work, or nil.
func (h *health) checkWrites() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch silence := time.Since(h.since); {
	case h.waiting > 0 && silence > slowWrite+min(h.took[0], maxWrite):
		return fmt.Errorf("a write has been waiting for the disk for %s", silence.Round(time.Second))
	case min(h.took[0], h.took[1]) > maxWrite && silence < slowMemory:
		return fmt.Errorf("the disk is too slow: a write takes %s", h.took[0].Round(time.Second/10))
	}
	return h.failed
}

// runUpdate runs a write transaction.
func (s *Store) runUpdate(change func(*bolt.Tx) error) (err error) {
	s.health.beginWrite()
	defer func() { s.health.endWrite(err) }()
	if s.fault != nil {
		if err := (*s.fault)(); err != nil {
			return err
		}
	}
	return s.db.Update(change)
}

// minRoom is the free space below which the file counts as not writable. A full disk
// still accepts some writes, into free pages of the file. If the node got a vote because
// of these, the next write would fail.
const minRoom = 1 << 20

// Problem returns why the file cannot be written, or soon will not be, or "".
func (s *Store) Problem() string {
	err := s.health.checkWrites()
	if room, ok := measureFreeSpace(s.path); err == nil && ok && room < minRoom {
		err = fmt.Errorf("%w: %d KiB are free", syscall.ENOSPC, room>>10)
	} else if err == nil {
		return ""
	}
	var cause *fs.PathError // the rest of the text names functions and pages
	if errors.As(err, &cause) {
		err = cause.Err
	}
	return fmt.Sprintf("%s: %v", s.path, err)
}

// measureFreeSpace returns how many bytes this process can still write to the file system of a
// file.
func measureFreeSpace(path string) (bytes uint64, ok bool) {
	var st unix.Statfs_t
	if err := unix.Statfs(path, &st); err != nil || st.Blocks == 0 {
		return 0, false
	}
	return st.Bavail * uint64(st.Bsize), true
}
