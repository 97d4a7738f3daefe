package consensus

import (
	"context"

	bolt "go.etcd.io/bbolt"
)

// bucketWipe is the temporary bucket that wipeFreePages fills with zeros in order to overwrite the
// database's free pages.
var bucketWipe = []byte("wipe")

// wipePages is the maximum number of pages that one transaction overwrites. It is small because raft's
// writes are blocked during the transaction.
const wipePages = 64

// wipeFreePages overwrites the free pages of the database file, which still contain old records. bbolt
// reuses free pages before it grows the file, so wipeFreePages stores enough zeros in a temporary
// bucket to occupy them, and then deletes that bucket.
func (s *Store) wipeFreePages(ctx context.Context) error {
	free := 0
	for done := 0; done == 0 || done < free; done += wipePages {
		if err := ctx.Err(); err != nil {
			return err
		}

		err := s.runUpdate(func(tx *bolt.Tx) error {
			if done == 0 {
				var err error
				if free, err = countFreePages(tx); err != nil {
					return err
				}
			}
			return fillPages(tx, done, min(free-done, wipePages))
		})
		if err != nil {
			return err
		}
	}

	return s.runUpdate(func(tx *bolt.Tx) error { return tx.DeleteBucket(bucketWipe) })
}

// countFreePages returns the number of free pages in the database. tx must be a write transaction.
func countFreePages(tx *bolt.Tx) (n int, err error) {
	for id := 0; ; id++ {
		page, err := tx.Page(id)
		if page == nil || err != nil {
			return n, err
		}
		if page.Type == "free" {
			n++
		}
	}
}

// fillPages stores enough zeros in bucketWipe to occupy n database pages. The parameter from is the
// number of pages that earlier calls have filled.
//
// The zeros are split into values of just under a quarter of a page. For larger values, bbolt would
// allocate pairs of adjacent pages, and isolated free pages would not be overwritten.
func fillPages(tx *bolt.Tx, from, n int) error {
	const perPage = 4
	b, err := tx.CreateBucketIfNotExists(bucketWipe)
	if err != nil {
		return err
	}

	b.FillPercent = 1
	zeros := make([]byte, tx.DB().Info().PageSize/perPage-64)
	for i := from * perPage; i < (from+n)*perPage; i++ {
		if err := b.Put(indexKey(uint64(i)), zeros); err != nil {
			return err
		}
	}
	return nil
}
