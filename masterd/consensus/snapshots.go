package consensus

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"rolekey/internal/atomicfile"
	"rolekey/seal"
)

// SnapshotsConfig configures Snapshots.
type SnapshotsConfig struct {
	Dir     string           // the snapshot directory; created if missing
	Keyring *seal.Keyring    // encrypts the snapshots
	Now     func() time.Time // clock for the timestamps in file names; defaults to time.Now
}

const (
	snapshotSuffix  = ".snap"
	snapshotMagic   = "RKSNAP\x00\x01"
	purposeSnapshot = "raft-snapshot/"
	purposeMeta     = "raft-snapshot-meta/"

	// retained is the number of snapshots to keep. The previous snapshot is kept because a leader may
	// still be sending it to a follower.
	retained = 2

	// maxMeta limits the size of a snapshot's metadata record.
	maxMeta = 1 << 20
)

// Snapshots implements raft.SnapshotStore. It stores each snapshot in one encrypted file.
type Snapshots struct {
	dir     string
	keyring *seal.Keyring
	now     func() time.Time

	mu   sync.Mutex // guards last; also held while a finished snapshot is renamed
	last int64      // highest timestamp used in a file name, so that names never repeat
}

var _ raft.SnapshotStore = (*Snapshots)(nil)

// OpenSnapshots opens the snapshot store in cfg.Dir, and removes any temporary files that a crash has
// left behind.
func OpenSnapshots(cfg SnapshotsConfig) (*Snapshots, error) {
	if cfg.Keyring == nil || cfg.Dir == "" {
		return nil, errors.New("open snapshots: directory and keyring must be set")
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	s := &Snapshots{dir: cfg.Dir, keyring: cfg.Keyring, now: cfg.Now}
	if err := s.prepareDir(); err != nil {
		return nil, fmt.Errorf("open snapshots: %w", err)
	}
	return s, nil
}

func (s *Snapshots) prepareDir() error {
	switch err := os.Mkdir(s.dir, 0o700); {
	case err == nil:
		if err := atomicfile.SyncDir(filepath.Dir(s.dir)); err != nil {
			return err
		}
	case !errors.Is(err, fs.ErrExist):
		return err
	}

	if err := atomicfile.RemoveTemp(s.dir); err != nil {
		return err
	}

	names, err := s.listNames()
	for _, n := range names {
		s.last = max(s.last, n.millis)
	}
	return err
}

// snapshotName holds the parts of a snapshot's file name, by which snapshots are sorted. The name is
// authenticated along with the content, so a renamed file cannot be decrypted.
type snapshotName struct {
	term, index uint64
	millis      int64
}

func (n snapshotName) formatID() string { return fmt.Sprintf("%d-%d-%d", n.term, n.index, n.millis) }

func parseSnapshotName(id string) (n snapshotName, ok bool) {
	_, err := fmt.Sscanf(id, "%d-%d-%d", &n.term, &n.index, &n.millis)
	return n, err == nil && n.millis >= 0 && n.formatID() == id
}

// compareNewestFirst compares two names; the newer one comes first.
func compareNewestFirst(a, b snapshotName) int {
	return cmp.Or(cmp.Compare(b.index, a.index), cmp.Compare(b.term, a.term), cmp.Compare(b.millis, a.millis))
}

func (s *Snapshots) buildPath(id string) string { return filepath.Join(s.dir, id+snapshotSuffix) }

// listNames returns the names of the existing snapshots, newest first. It ignores other files in the
// directory.
func (s *Snapshots) listNames() ([]snapshotName, error) {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, err
	}

	var names []snapshotName
	for _, e := range entries {
		id, ok := strings.CutSuffix(e.Name(), snapshotSuffix)
		if n, valid := parseSnapshotName(id); ok && valid {
			names = append(names, n)
		}
	}

	slices.SortFunc(names, compareNewestFirst)
	return names, nil
}

// List implements raft.SnapshotStore. It returns an error if the metadata of a snapshot
// cannot be decrypted. If it skipped that snapshot, the node would silently return to an
// older state.
func (s *Snapshots) List() ([]*raft.SnapshotMeta, error) {
	names, err := s.listNames()
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}

	var metas []*raft.SnapshotMeta
	for _, n := range names[:min(len(names), retained)] {
		meta, r, err := s.Open(n.formatID())
		if errors.Is(err, fs.ErrNotExist) {
			continue // a newer snapshot has replaced this one since it was listed
		}
		if err != nil {
			return nil, err
		}
		if err := r.Close(); err != nil {
			return nil, fmt.Errorf("list snapshots: %w", err)
		}
		metas = append(metas, meta)
	}
	return metas, nil
}

// Open implements raft.SnapshotStore. The size in the metadata is that of the plaintext,
// which raft compares with the number of bytes that it receives.
func (s *Snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	name, ok := parseSnapshotName(id)
	if !ok {
		return nil, nil, fmt.Errorf("open snapshot %q: not an ID of this store", id)
	}

	f, err := os.Open(s.buildPath(id))
	if err != nil {
		return nil, nil, fmt.Errorf("open snapshot: %w", err)
	}

	meta, r, err := s.readSnapshot(f, name)
	if err != nil {
		return nil, nil, errors.Join(newDamageError(err, "snapshot %s", id), f.Close())
	}
	return meta, &openSnapshot{Reader: r, Closer: f, id: id, size: meta.Size, index: meta.Index}, nil
}

// readSnapshot checks the structure of a snapshot file and decrypts its metadata.
func (s *Snapshots) readSnapshot(f *os.File, name snapshotName) (*raft.SnapshotMeta, io.Reader, error) {
	record, streamSize, err := readFrame(f)
	if err != nil {
		return nil, nil, err
	}

	plaintext, err := s.keyring.Open(purposeMeta+name.formatID(), name.index, record)
	if err != nil {
		return nil, nil, err
	}
	meta, err := decodeMeta(plaintext, name.formatID())
	if err != nil {
		return nil, nil, err
	}

	if meta.Index != name.index || meta.Term != name.term {
		return nil, nil, errMalformed
	}
	if want := seal.StreamSize(meta.Size); streamSize != want {
		return nil, nil, fmt.Errorf("%d bytes of content, want %d: %w", streamSize, want, seal.ErrTampered)
	}

	section := io.NewSectionReader(f, int64(len(snapshotMagic)), streamSize)
	r, err := s.keyring.NewStreamReader(section, purposeSnapshot+name.formatID(), name.index)
	return meta, r, err
}

// readFrame returns the metadata record at the end of f, and the size of the stream
// before it.
func readFrame(f *os.File) (record []byte, streamSize int64, err error) {
	info, err := f.Stat()
	if err != nil {
		return nil, 0, err
	}
	const frame = int64(len(snapshotMagic) + 4)
	if info.Size() < frame {
		return nil, 0, seal.ErrTruncated
	}

	var magic [len(snapshotMagic)]byte
	if _, err := f.ReadAt(magic[:], 0); err != nil {
		return nil, 0, err
	}
	if string(magic[:]) != snapshotMagic {
		return nil, 0, seal.ErrUnknownFormat
	}

	var tail [4]byte
	if _, err := f.ReadAt(tail[:], info.Size()-4); err != nil {
		return nil, 0, err
	}
	n := int64(binary.BigEndian.Uint32(tail[:]))
	if n > maxMeta || n > info.Size()-frame {
		return nil, 0, fmt.Errorf("metadata of %d bytes: %w", n, seal.ErrTampered)
	}

	record = make([]byte, n)
	if _, err := f.ReadAt(record, info.Size()-4-n); err != nil {
		return nil, 0, err
	}
	return record, info.Size() - frame - n, nil
}

// openSnapshot is a snapshot being read.
type openSnapshot struct {
	io.Reader
	io.Closer
	id    string
	size  int64  // bytes of plaintext, from the authenticated metadata
	index uint64 // the last log entry that the snapshot includes
}

// Read implements io.Reader. It wraps errors other than io.EOF in a *DamageError that identifies the
// snapshot.
func (o *openSnapshot) Read(p []byte) (int, error) {
	n, err := o.Reader.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = newDamageError(err, "snapshot %s", o.id)
	}
	return n, err
}

// removeOld removes all snapshots except the newest ones. It looks only at the names, so it
// also removes old snapshots that are damaged.
func (s *Snapshots) removeOld() error {
	names, err := s.listNames()
	if err != nil {
		return err
	}
	var errs []error
	for _, n := range names[min(len(names), retained):] {
		// Ignore a file that is already gone. Raft and Reseal write snapshots independently, so both
		// may be removing old ones at the same time.
		if err := os.Remove(s.buildPath(n.formatID())); !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
