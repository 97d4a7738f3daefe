package consensus

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	bolt "go.etcd.io/bbolt"

	"rolekey/internal/atomicfile"
	"rolekey/seal"
)

// resealBytes limits how many bytes one transaction re-encrypts, because raft's writes are blocked
// during the transaction.
const resealBytes = 256 << 10

var errKeyChanged = errors.New("the data key has changed in the meantime")

// Reseal re-encrypts all of raft's data with the keyring's active key. Raft may be running meanwhile.
// After an error or a crash, some data is still encrypted with the old keys, and Reseal can be called
// again.
//
// The old keys must stay in the keyring until Reseal has returned nil, and the active key must not
// change until the old keys have been dropped.
func Reseal(ctx context.Context, store *Store, snapshots *Snapshots) error {
	key := snapshots.activeKey()
	err := snapshots.resealNewest(key)
	for _, name := range [][]byte{bucketStable, bucketLog} {
		if err == nil {
			err = store.resealBucket(ctx, name, key)
		}
	}
	if err == nil {
		err = store.wipeFreePages(ctx)
	}

	if err == nil && snapshots.activeKey() != key {
		err = errKeyChanged
	}
	if err != nil {
		return fmt.Errorf("seal raft's data again: %w", err)
	}
	return nil
}

// resealBucket re-encrypts the records in the named bucket that are not yet encrypted with key. It
// splits the work into several transactions.
func (s *Store) resealBucket(ctx context.Context, name []byte, key seal.KeyID) error {
	for from := []byte{}; from != nil; {
		if err := ctx.Err(); err != nil {
			return err
		}

		err := s.runUpdate(func(tx *bolt.Tx) error {
			old, next, err := listStaleRecords(tx.Bucket(name), from, key)
			if err != nil {
				return err
			}
			from = next
			return s.resealRecords(tx.Bucket(name), name, old)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// listStaleRecords finds the records in bucket b that are encrypted with an old data key, and returns
// their database keys. The parameter from is the database key at which the scan starts. The scan
// stops once the records found add up to resealBytes. The result next is the database key at which
// to continue, or nil at the end of the bucket.
func listStaleRecords(b *bolt.Bucket, from []byte, active seal.KeyID) (old [][]byte, next []byte, err error) {
	size := 0
	c := b.Cursor()
	for key, record := c.Seek(from); key != nil; key, record = c.Next() {
		if size >= resealBytes {
			return old, bytes.Clone(key), nil
		}

		id, err := seal.KeyOf(record)
		if err != nil {
			return nil, nil, newDamageError(err, "record %x", key)
		}
		if id != active {
			old = append(old, bytes.Clone(key))
			size += len(record)
		}
	}
	return old, nil, nil
}

// resealRecords re-encrypts the records stored under keys with the active data key. name is the name of
// the bucket b.
func (s *Store) resealRecords(b *bolt.Bucket, name []byte, keys [][]byte) error {
	for _, key := range keys {
		purpose, index, err := findSealContext(name, key)
		if err != nil {
			return err
		}
		plaintext, err := s.sealer.Open(purpose, index, b.Get(key))
		if err != nil {
			return newDamageError(err, "%s %d", purpose, index)
		}

		if err := b.Put(key, s.sealer.Seal(purpose, index, plaintext)); err != nil {
			return err
		}
	}
	return nil
}

// findSealContext returns the purpose and index that must be passed to the Sealer to encrypt or decrypt
// the record with the given bucket and key.
func findSealContext(bucket, key []byte) (purpose string, index uint64, err error) {
	if bytes.Equal(bucket, bucketStable) {
		return purposeStable + string(key), 0, nil
	}
	index, err = parseIndex(key)
	return purposeLog, index, err
}

func (s *Snapshots) activeKey() seal.KeyID { return s.keyring.Keys()[0].ID }

// resealNewest ensures that all snapshots on disk are encrypted with the given key. If the newest
// snapshot uses another key, that snapshot is replaced with a re-encrypted copy. Asking raft for a new
// snapshot would not do, because raft refuses after some configuration changes. Older snapshots that
// use another key are removed.
func (s *Snapshots) resealNewest(key seal.KeyID) error {
	s.mu.Lock()
	names, err := s.listNames()
	s.mu.Unlock()
	if err != nil {
		return err
	}

	for i, n := range names {
		keep, err := s.isSealedWith(n.formatID(), key)
		if keep {
			continue
		}

		if i == 0 && err == nil {
			err = s.copySnapshot(n.formatID())
		}
		if i == 0 && err != nil && !s.isRemoved(n) {
			return err
		}

		// A newer snapshot or a copy exists, so remove this one, even if it is damaged.
		if err := atomicfile.Remove(s.buildPath(n.formatID())); err != nil {
			return err
		}
	}
	return nil
}

// isRemoved reports whether snapshot n has been removed since it was listed, which happens when raft
// takes newer snapshots.
func (s *Snapshots) isRemoved(n snapshotName) bool {
	names, err := s.listNames()
	return err == nil && len(names) > 0 && !slices.Contains(names, n)
}

// isSealedWith reports whether both the content and the metadata of snapshot id are encrypted with key.
func (s *Snapshots) isSealedWith(id string, key seal.KeyID) (bool, error) {
	f, err := os.Open(s.buildPath(id))
	if err != nil {
		return false, err
	}
	defer f.Close()

	meta, _, err := readFrame(f)
	if err != nil {
		return false, newDamageError(err, "snapshot %s", id)
	}
	content, err := s.readHead(id)
	if err != nil {
		return false, err
	}

	for _, part := range [][]byte{content, meta} {
		if id, err := seal.KeyOf(part); err != nil || id != key {
			return false, err
		}
	}
	return true, nil
}

// copySnapshot writes a copy of snapshot id that is encrypted with the active key. The copy sorts as
// newer than the original.
func (s *Snapshots) copySnapshot(id string) (err error) {
	meta, content, err := s.Open(id)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, content.Close()) }()

	sink, err := s.Create(meta.Version, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, nil)
	if err != nil {
		return err
	}
	if _, err := io.Copy(sink, content); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}
