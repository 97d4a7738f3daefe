package consensus

import (
	"fmt"

	"github.com/hashicorp/raft"
	bolt "go.etcd.io/bbolt"

	"rolekey/seal"
)

// auditKeys decrypts every record and every snapshot, and returns how many of them each data key has
// encrypted. An old key that is missing from the result is not needed any more.
func auditKeys(store *Store, snapshots *Snapshots) (map[seal.KeyID]int, error) {
	counts := make(map[seal.KeyID]int)
	err := containDamage(func() error { return store.countKeyUses(counts) })
	if err == nil {
		err = snapshots.countKeyUses(counts)
	}
	if err != nil {
		return nil, fmt.Errorf("audit raft state: %w", err)
	}
	return counts, nil
}

func (s *Store) countKeyUses(counts map[seal.KeyID]int) error {
	return s.db.View(func(tx *bolt.Tx) error {
		err := tx.Bucket(bucketStable).ForEach(func(key, record []byte) error {
			_, err := s.openStable(key, record)
			return countKeyUse(counts, record, err)
		})
		if err != nil {
			return err
		}

		return tx.Bucket(bucketLog).ForEach(func(key, record []byte) error {
			index, err := parseIndex(key)
			if err == nil {
				err = s.openEntry(index, record, new(raft.Log))
			}
			return countKeyUse(counts, record, err)
		})
	})
}

func (s *Snapshots) countKeyUses(counts map[seal.KeyID]int) error {
	names, err := s.listNames()
	if err != nil {
		return err
	}

	for _, n := range names {
		if err := s.verifySnapshot(n.formatID()); err != nil {
			return err
		}
		head, err := s.readHead(n.formatID())
		if err := countKeyUse(counts, head, err); err != nil {
			return err
		}
	}
	return nil
}

// countKeyUse finds out which data key encrypted the given record, and increments that key's count. err
// is the caller's error from reading the record. A non-nil err is returned at once.
func countKeyUse(counts map[seal.KeyID]int, sealed []byte, err error) error {
	if err != nil {
		return err
	}
	id, err := seal.KeyOf(sealed)
	if err == nil {
		counts[id]++
	}
	return err
}
