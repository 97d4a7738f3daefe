package consensus

import (
	"context"

	bolt "go.etcd.io/bbolt"
)

// bucketWipe exists only while free pages are overwritten.
var bucketWipe = []byte("wipe")

// wipePages is the number of pages that one transaction overwrites, because raft's writes
// wait for it.
const wipePages = 64

// wipeFreePages overwrites the free pages of the file, which still hold old records. bbolt uses
// free pages first, so it fills them with zeros, and then frees them again.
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

// countFreePages counts the free pages. Only a write transaction may do that.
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

// fillPages adds so many zeros that they need n pages. Four values fit into a page; bbolt
// would put two larger ones into two adjacent pages, and leave single ones free.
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
