package consensus

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"rolekey/internal/atomicfile"
	"rolekey/seal"
)

// Sealer encrypts and decrypts records. *seal.Keyring implements it.
type Sealer interface {
	Seal(purpose string, index uint64, plaintext []byte) []byte
	Open(purpose string, index uint64, record []byte) ([]byte, error)
}

// StoreConfig configures a Store.
type StoreConfig struct {
	Path   string // path of raft.db; its directory must exist
	Sealer Sealer

	// LockTimeout is how long to wait for another process to close the file;
	// default one second.
	LockTimeout time.Duration

	// Fault is called before each write, so that tests can make the disk fail or hang. It
	// may be nil.
	Fault *func() error
}

// The buckets of raft.db, and the key and value of its format version. The format version is the only
// value that is stored unencrypted.
var (
	bucketMeta   = []byte("meta")
	bucketLog    = []byte("log")
	bucketStable = []byte("stable")
	keyFormat    = []byte("format")
	storeFormat  = []byte{1}
)

const (
	purposeLog    = "raft-log"
	purposeStable = "raft-stable/"

	// mapSize is the initial size of bbolt's memory mapping. As long as the file fits into it, no write
	// has to remap the file, which would mean waiting for readers. The mapping reserves address space
	// but uses no memory.
	mapSize = 64 << 20

	// fill is bbolt's FillPercent for the log bucket. Pages can be packed almost full, because the
	// log's keys are inserted in increasing order.
	fill = 0.95
)

// Store is raft's LogStore and StableStore in one bbolt file of sealed records. It is not
// a MonotonicLogStore: entries may be overwritten, and gaps are allowed. Raft needs gaps
// after it installed a snapshot.
type Store struct {
	db     *bolt.DB
	sealer Sealer
	path   string
	fault  *func() error
	health health
}

var (
	_ raft.LogStore    = (*Store)(nil)
	_ raft.StableStore = (*Store)(nil)
	_ Sealer           = (*seal.Keyring)(nil)
)

// OpenStore opens or creates raft.db. The error is ErrInUse, seal.ErrUnknownFormat or a
// *DamageError if one of these applies.
func OpenStore(cfg StoreConfig) (*Store, error) {
	if cfg.Sealer == nil || cfg.Path == "" {
		return nil, errors.New("open raft store: path and sealer must be set")
	}
	if cfg.LockTimeout == 0 {
		cfg.LockTimeout = time.Second
	}
	db, err := openOrMake(cfg)
	if err != nil {
		return nil, fmt.Errorf("open raft store %s: %w", cfg.Path, err)
	}
	return &Store{db: db, sealer: cfg.Sealer, path: cfg.Path, fault: cfg.Fault}, nil
}

// Close closes the file. It waits for running transactions.
func (s *Store) Close() error {
	if err := s.db.Close(); err != nil {
		return fmt.Errorf("close raft store: %w", err)
	}
	return nil
}

func openOrMake(cfg StoreConfig) (*bolt.DB, error) {
	_, err := os.Lstat(cfg.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return makeDB(cfg)
	}
	if err != nil {
		return nil, err
	}

	// Remove the temporary name. It remains as a second hard link to this file if the process crashed
	// right after creating the database.
	if err := atomicfile.Remove(atomicfile.TempName(cfg.Path)); err != nil {
		return nil, err
	}

	db, err := openDB(cfg.Path, cfg.LockTimeout)
	if err != nil {
		return nil, err
	}
	if err := containDamage(func() error { return db.View(checkFormat) }); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// makeDB creates the database under a temporary name, and hard-links it to cfg.Path once it is complete
// on disk. If bbolt created the file in place, an interruption would leave a file that cannot be
// opened. A link never replaces an existing file, so if two processes create the database at once, the
// second one fails.
func makeDB(cfg StoreConfig) (*bolt.DB, error) {
	temp := atomicfile.TempName(cfg.Path)
	db, err := initialiseDB(temp, cfg.LockTimeout)
	if err != nil && !errors.Is(err, ErrInUse) {
		// Assume that an earlier attempt left an incomplete file: remove it and try again.
		if err := atomicfile.Remove(temp); err != nil {
			return nil, err
		}
		db, err = initialiseDB(temp, cfg.LockTimeout)
	}
	if err != nil {
		return nil, err
	}

	if err := publishStore(db, temp, cfg.Path); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

// initialiseDB opens or creates the database at path, and creates the buckets. Creating the buckets
// also detects a truncated file. If the last of a new database's pages is missing, bbolt still opens
// the file, and fails only on reading that page.
func initialiseDB(path string, timeout time.Duration) (*bolt.DB, error) {
	db, err := openDB(path, timeout)
	if err != nil {
		return nil, err
	}
	if err := containDamage(func() error { return db.Update(createBuckets) }); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

func publishStore(db *bolt.DB, temp, path string) error {
	if err := os.Link(temp, path); err != nil {
		if errors.Is(err, fs.ErrExist) {
			return ErrInUse
		}
		return err
	}
	if err := atomicfile.SyncDir(filepath.Dir(path)); err != nil {
		return err
	}
	return atomicfile.Remove(temp)
}

func openDB(path string, timeout time.Duration) (db *bolt.DB, err error) {
	// Keep track of the file in order to unlock and close it here. If bbolt panics, it leaves the file
	// open, mapped and locked.
	var opened *os.File
	openFile := func(name string, flag int, mode os.FileMode) (_ *os.File, err error) {
		opened, err = os.OpenFile(name, flag, mode)
		return opened, err
	}

	err = containDamage(func() (err error) {
		db, err = bolt.Open(path, 0o600, &bolt.Options{
			Timeout:         timeout,
			FreelistType:    bolt.FreelistMapType,
			InitialMmapSize: mapSize,
			NoStatistics:    true,
			OpenFile:        openFile,
		})
		opened = nil
		return err
	})
	if opened != nil {
		err = errors.Join(err, syscall.Flock(int(opened.Fd()), syscall.LOCK_UN), opened.Close())
	}

	var (
		sys    syscall.Errno // a system error, such as a full disk or no permission, does not imply damage
		damage *DamageError
	)
	switch {
	case err == nil:
		return db, nil
	case errors.Is(err, bolterrors.ErrTimeout):
		return nil, ErrInUse
	case errors.As(err, &sys), errors.As(err, &damage):
		return nil, err
	default:
		return nil, newDamageError(err, "raft.db")
	}
}

func createBuckets(tx *bolt.Tx) error {
	for _, name := range [][]byte{bucketMeta, bucketLog, bucketStable} {
		if _, err := tx.CreateBucketIfNotExists(name); err != nil {
			return err
		}
	}
	return tx.Bucket(bucketMeta).Put(keyFormat, storeFormat)
}

func checkFormat(tx *bolt.Tx) error {
	meta := tx.Bucket(bucketMeta)
	if meta == nil {
		return newDamageError(errMalformed, "raft.db")
	}
	if got := meta.Get(keyFormat); string(got) != string(storeFormat) {
		return fmt.Errorf("raft.db: %w", seal.ErrUnknownFormat)
	}
	if tx.Bucket(bucketLog) == nil || tx.Bucket(bucketStable) == nil {
		return newDamageError(errMalformed, "raft.db")
	}
	return nil
}

// containDamage calls f, and converts a panic or memory fault into a *DamageError. On a damaged file,
// bbolt panics or reads mapped pages beyond the end of the file.
func containDamage(f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		switch p := recover().(type) {
		case nil:
		case runtime.Error:
			// Replace the runtime's message, which would suggest a bug in the program rather than a
			// damaged file.
			err = newDamageError(errors.New("the file is truncated, or a page is corrupt"), "raft.db")
		default:
			err = newDamageError(fmt.Errorf("page: %v", p), "raft.db")
		}
	}()
	return f()
}

// FirstIndex implements raft.LogStore. It returns 0 for an empty log.
func (s *Store) FirstIndex() (uint64, error) { return s.seekIndex((*bolt.Cursor).First) }

// LastIndex implements raft.LogStore. It returns 0 for an empty log.
func (s *Store) LastIndex() (uint64, error) { return s.seekIndex((*bolt.Cursor).Last) }

func (s *Store) seekIndex(seek func(*bolt.Cursor) (key, value []byte)) (index uint64, err error) {
	err = s.db.View(func(tx *bolt.Tx) error {
		if key, _ := seek(tx.Bucket(bucketLog).Cursor()); key != nil {
			index, err = parseIndex(key)
		}
		return err
	})
	return index, err
}

// GetLog implements raft.LogStore. For a missing entry it returns raft.ErrLogNotFound
// without wrapping it. Raft compares the error with ==, and then sends a snapshot.
func (s *Store) GetLog(index uint64, l *raft.Log) error {
	return s.db.View(func(tx *bolt.Tx) error {
		record := tx.Bucket(bucketLog).Get(indexKey(index))
		if record == nil {
			return raft.ErrLogNotFound
		}
		return s.openEntry(index, record, l)
	})
}

func (s *Store) openEntry(index uint64, record []byte, l *raft.Log) error {
	plaintext, err := s.sealer.Open(purposeLog, index, record)
	if err == nil {
		err = decodeEntry(plaintext, index, l)
	}
	if err != nil {
		return newDamageError(err, "log entry %d", index)
	}
	return nil
}

// StoreLog implements raft.LogStore.
func (s *Store) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. It stores all entries in one transaction, and
// replaces existing ones.
func (s *Store) StoreLogs(logs []*raft.Log) error {
	err := s.runUpdate(func(tx *bolt.Tx) error {
		b := tx.Bucket(bucketLog)
		b.FillPercent = fill
		for _, l := range logs {
			// Encrypt inside the transaction, so that a concurrent Reseal cannot miss a record that
			// uses an old key.
			record := s.sealer.Seal(purposeLog, l.Index, encodeEntry(l))
			if err := b.Put(indexKey(l.Index), record); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("store log entries: %w", err)
	}
	return nil
}

// DeleteRange implements raft.LogStore. The range includes both first and last. Only existing entries
// are visited, so a large gap in the log costs nothing.
func (s *Store) DeleteRange(first, last uint64) error {
	err := s.runUpdate(func(tx *bolt.Tx) error {
		b := tx.Bucket(bucketLog)
		keys, err := listIndexes(b, first, last)
		if err != nil {
			return err
		}

		for _, index := range keys {
			if err := b.Delete(indexKey(index)); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("delete log entries %d to %d: %w", first, last, err)
	}
	return nil
}

// listIndexes returns the indexes of the entries in b from first to last, inclusive. DeleteRange
// collects them before it deletes anything, because a deletion would move the cursor.
func listIndexes(b *bolt.Bucket, first, last uint64) (indexes []uint64, err error) {
	c := b.Cursor()
	for key, _ := c.Seek(indexKey(first)); key != nil; key, _ = c.Next() {
		index, err := parseIndex(key)
		if err != nil {
			return nil, err
		}
		if index > last {
			break
		}
		indexes = append(indexes, index)
	}
	return indexes, nil
}

func indexKey(index uint64) []byte { return binary.BigEndian.AppendUint64(nil, index) }

func parseIndex(key []byte) (uint64, error) {
	if len(key) != 8 {
		return 0, newDamageError(errMalformed, "a key of the log")
	}
	return binary.BigEndian.Uint64(key), nil
}
