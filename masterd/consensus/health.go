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
	// slowWrite is the margin for detecting a hung disk: a write is reported as hanging once it has
	// taken this much longer than the previous write.
	slowWrite = 2 * time.Second

	// maxWrite is the longest supported duration of one disk write (two syncs). Raft's timeouts grow
	// with the duration of writes, but only up to this duration. A disk that repeatedly takes longer is
	// reported as too slow.
	maxWrite = 3 * time.Second

	// slowMemory is how long after its last slow write a disk is still reported as too slow.
	slowMemory = 20 * time.Second
)

// health tracks the duration and the result of writes to raft.db, in order to detect a slow, hung or
// failing disk.
type health struct {
	mu      sync.Mutex
	waiting int              // number of unfinished writes; only one runs at a time
	since   time.Time        // when the last write began or ended
	failed  error            // error of the last write; nil if it succeeded
	took    [2]time.Duration // durations of the last two writes, newest first, excluding time queued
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

// diskActivity describes a store's current and most recent writes.
type diskActivity struct {
	isWriting bool

	// silence is the time since the last write finished, or since a write began on an idle disk.
	silence time.Duration

	// write is the duration of the last write, capped at maxWrite. It is rounded down, so it is zero on
	// a healthy disk.
	write time.Duration
}

func (h *health) readActivity() diskActivity {
	const resolution = 50 * time.Millisecond
	h.mu.Lock()
	defer h.mu.Unlock()
	return diskActivity{h.waiting > 0, time.Since(h.since), min(h.took[0], maxWrite).Truncate(resolution)}
}

// checkWrites returns an error if a write is hanging, the disk is too slow, or the last write failed.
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

// runUpdate runs change in a bbolt write transaction, and records the duration and result in s.health.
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

// minRoom is the free disk space, in bytes, below which raft.db is reported as not writable. Successful
// writes are not enough evidence, because on a full disk bbolt can still write into free pages of the
// file. If the node became a voter on the strength of such writes, a later write would fail.
const minRoom = 1 << 20

// Problem describes why raft.db cannot be written, or soon will not be writable because the disk is
// nearly full. It returns "" if there is no problem.
func (s *Store) Problem() string {
	err := s.health.checkWrites()
	if room, ok := measureFreeSpace(s.path); err == nil && ok && room < minRoom {
		err = fmt.Errorf("%w: %d KiB are free", syscall.ENOSPC, room>>10)
	} else if err == nil {
		return ""
	}

	// Report only the underlying cause. The rest of the message lists internal functions and pages.
	if cause, ok := errors.AsType[*fs.PathError](err); ok {
		err = cause.Err
	}
	return fmt.Sprintf("%s: %v", s.path, err)
}

// minInodes is the number of free inodes below which a file system counts as full. A change replaces a
// few files, and needs a temporary file for each.
const minInodes = 8

// checkNewFiles describes why no file could be created in dir, because its file system is read-only or
// out of inodes, or the directory is immutable. It returns "" otherwise, and writes nothing.
func checkNewFiles(dir string) string {
	if err := unix.Access(dir, unix.W_OK); errors.Is(err, unix.EROFS) || errors.Is(err, unix.EPERM) {
		return fmt.Sprintf("%s: %v", dir, err)
	}

	// A file system that allocates inodes on demand, such as btrfs, reports a total of zero.
	var st unix.Statfs_t
	if unix.Statfs(dir, &st) == nil && st.Files > 0 && st.Ffree < minInodes {
		return fmt.Sprintf("%s: %v: %d inodes are free", dir, syscall.ENOSPC, st.Ffree)
	}
	return ""
}

// measureFreeSpace returns how many bytes this process can still write to the file system that contains
// path. ok is false if that is unknown.
func measureFreeSpace(path string) (bytes uint64, ok bool) {
	var st unix.Statfs_t
	if err := unix.Statfs(path, &st); err != nil || st.Blocks == 0 {
		return 0, false
	}
	return st.Bavail * uint64(st.Bsize), true
}
