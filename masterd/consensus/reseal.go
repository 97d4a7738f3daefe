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

// resealBytes limits what one transaction seals again, because raft's writes wait for it.
const resealBytes = 256 << 10

var errKeyChanged = errors.New("the data key has changed in the meantime")

// Reseal seals all of raft's data with the active key of the keyring. Raft may be running.
// After an error or a crash, some data is under the old keys, and Reseal can be called
// again. The old keys must stay in the keyring until it has returned nil. Until they are
// dropped, the keyring must not get another active key.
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

// resealBucket seals the records of one bucket, in several transactions.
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

// listStaleRecords returns the keys of records that are sealed with another data key, up to
// resealBytes. next is where to continue, or nil at the end.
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

// resealRecords seals records with the active key.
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

// findSealContext returns the purpose and the index of a record in raft.db.
func findSealContext(bucket, key []byte) (purpose string, index uint64, err error) {
	if bytes.Equal(bucket, bucketStable) {
		return purposeStable + string(key), 0, nil
	}
	index, err = parseIndex(key)
	return purposeLog, index, err
}

func (s *Snapshots) activeKey() seal.KeyID { return s.keyring.Keys()[0].ID }

// resealNewest copies the newest snapshot if it is sealed with another key, and removes all older
// ones that are. It copies because raft refuses to take a snapshot after some changes of
// its configuration.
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

		// Nothing needs an older snapshot, so it goes even if it is damaged.
		if err := atomicfile.Remove(s.buildPath(n.formatID())); err != nil {
			return err
		}
	}
	return nil
}

// isRemoved reports whether a snapshot that was listed is gone, because raft has taken newer ones.
func (s *Snapshots) isRemoved(n snapshotName) bool {
	names, err := s.listNames()
	return err == nil && len(names) > 0 && !slices.Contains(names, n)
}

// isSealedWith reports whether a snapshot and its metadata are sealed with the key.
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

// copySnapshot writes the same snapshot once more, with the active key. The copy is the newer one.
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
