package candmap

import (
	"io/fs"
	"maps"
	"slices"
	"sync"
	"time"

	"rolekey/cluster"
)

// MemStore is an in-memory Store, used by masterd. That daemon gets the map from the local noded at
// every start, and so needs no copy on disk.
type MemStore struct {
	mu    sync.Mutex
	links map[Link]Envelope
	docs  map[cluster.Digest][]byte
	forks map[[2]cluster.Digest]struct{}
	saved Saved
}

// NewMemStore returns an empty store.
func NewMemStore() *MemStore {
	return &MemStore{links: map[Link]Envelope{}, docs: map[cluster.Digest][]byte{}, forks: map[[2]cluster.Digest]struct{}{}}
}

// Load implements Store.
func (s *MemStore) Load() (Saved, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := s.saved
	out.Links = slices.Collect(maps.Keys(s.links))
	return out, nil
}

// SaveCurrent implements Store.
func (s *MemStore) SaveCurrent(e Envelope) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.saved.Current = e.Encode()
	return nil
}

// SaveLink implements Store.
func (s *MemStore) SaveLink(l Link, e Envelope) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.links[l] = e
	return nil
}

// Link implements Store.
func (s *MemStore) Link(l Link) (Envelope, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e, ok := s.links[l]
	if !ok {
		return Envelope{}, fs.ErrNotExist
	}
	return e, nil
}

// DropLink implements Store.
func (s *MemStore) DropLink(l Link) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.links, l)
	return nil
}

// SaveLast implements Store.
func (s *MemStore) SaveLast(last, confirmed time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.saved.Last, s.saved.Confirmed = last, confirmed
	if confirmed.Equal(last) {
		s.saved.Confirmed = time.Time{}
	}
	return nil
}

// SaveRoster implements Store.
func (s *MemStore) SaveRoster(index cluster.Digest, docs map[cluster.Digest][]byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.saved.Roster = index
	s.docs = maps.Clone(docs)
	return nil
}

// SyncRoster implements Store.
func (s *MemStore) SyncRoster(index cluster.Digest, docs map[cluster.Digest][]byte) error {
	return s.SaveRoster(index, docs)
}

// Doc implements Store.
func (s *MemStore) Doc(d cluster.Digest) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.docs[d], nil
}

// SaveEvidence implements Store. It records only the hashes of the two documents; keeping the documents
// on disk is left to noded.
func (s *MemStore) SaveEvidence(held, other Envelope) (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	pair := [2]cluster.Digest{held.Hash(), other.Hash()}
	if _, known := s.forks[pair]; known || len(s.forks) >= MaxForks {
		return false, nil
	}
	s.forks[pair] = struct{}{}
	s.saved.Forks = len(s.forks)
	return true, nil
}
