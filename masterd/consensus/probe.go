package consensus

import (
	"errors"
	"io"
	"os"
	"time"

	"github.com/hashicorp/raft"
	bolt "go.etcd.io/bbolt"
)

// Position describes how far the raft state on this node's disk has advanced. It can reveal that the
// disk was restored from an old copy: other nodes have then seen this node at a later position.
type Position struct {
	Term                        uint64 // the newest term this node took part in
	FirstIndex, LastIndex       uint64 // index range of the log; both 0 if the log is empty
	LastTerm                    uint64 // term of the newest log entry
	SnapshotIndex, SnapshotTerm uint64 // position of the newest snapshot; both 0 if there is none

	// Changed is when a user last changed the cluster's state, according to the log entries after the
	// snapshot. Routine commands are ignored; see isRoutine. Changed is zero if there is no such
	// change. Only Replay sets this field.
	Changed time.Time
}

// Probe reads everything that raft.NewRaft will read: the stable values, the newest
// snapshot, and the log after it. It returns a *DamageError if something is damaged. Call
// it before NewRaft, because raft panics on an entry that cannot be decrypted, and
// silently uses an older snapshot if the newest is damaged.
func Probe(store *Store, snapshots *Snapshots) (Position, error) {
	var p Position
	err := containDamage(func() (err error) {
		p, err = readPosition(store, snapshots)
		return err
	})
	var d *DamageError
	if err != nil && !errors.As(err, &d) {
		err = newDamageError(err, "probe")
	}
	return p, err
}

func readPosition(store *Store, snapshots *Snapshots) (p Position, err error) {
	if p.Term, err = store.probeStable(); err != nil {
		return p, err
	}

	metas, err := snapshots.List()
	if err != nil {
		return p, err
	}
	if len(metas) > 0 {
		p.SnapshotIndex, p.SnapshotTerm = metas[0].Index, metas[0].Term
		if err := snapshots.verifySnapshot(metas[0].ID); err != nil {
			return p, err
		}
	}

	return p, store.probeLog(&p)
}

// probeStable decrypts every stable value and returns the current term.
func (s *Store) probeStable() (term uint64, err error) {
	err = s.db.View(func(tx *bolt.Tx) error {
		return tx.Bucket(bucketStable).ForEach(func(key, record []byte) error {
			_, err := s.openStable(key, record)
			return err
		})
	})
	if err != nil {
		return 0, err
	}

	if term, err = s.GetUint64([]byte("CurrentTerm")); errors.Is(err, errNotFound) {
		return 0, nil
	}
	return term, err
}

// probeLog checks that the newest log entry and all entries after the snapshot exist and can be
// decrypted. It fills in the fields of p that describe the log.
func (s *Store) probeLog(p *Position) (err error) {
	if p.FirstIndex, err = s.FirstIndex(); err != nil {
		return err
	}
	if p.LastIndex, err = s.LastIndex(); err != nil || p.LastIndex == 0 {
		return err
	}

	var l raft.Log
	for i := min(p.SnapshotIndex+1, p.LastIndex); i <= p.LastIndex; i++ {
		if err := s.GetLog(i, &l); errors.Is(err, raft.ErrLogNotFound) {
			return newDamageError(err, "log entry %d", i)
		} else if err != nil {
			return err
		}
	}
	p.LastTerm = l.Term
	return nil
}

// verifySnapshot checks the integrity of a snapshot by decrypting all of it.
func (s *Snapshots) verifySnapshot(id string) error {
	_, r, err := s.Open(id)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, r)
	return errors.Join(err, r.Close())
}

// readHead returns the first bytes of a snapshot's encrypted stream.
func (s *Snapshots) readHead(id string) (head []byte, err error) {
	f, err := os.Open(s.buildPath(id))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	head = make([]byte, 64)
	n, err := f.ReadAt(head, int64(len(snapshotMagic)))
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return head[:n], err
}
