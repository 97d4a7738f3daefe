package scale

import (
	"io/fs"
	"sync"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/rpc"
)

// rosters shares assembled rosters and maps between the light nodes, which would need
// gigabytes otherwise.
type rosters struct {
	mu    sync.Mutex
	known map[cluster.Digest]*candmap.Roster
	links map[candmap.Link]candmap.Envelope
}

func newRosters() *rosters {
	return &rosters{known: map[cluster.Digest]*candmap.Roster{}, links: map[candmap.Link]candmap.Envelope{}}
}

// assemble returns a roster if a node has all its documents, or the change that leads to it.
// The first such node decodes and checks them for all.
func (r *rosters) assemble(before *candmap.Roster, want cluster.Digest, change []byte, doc func(cluster.Digest) []byte) (*candmap.Roster, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	known := r.known[want]
	if known == nil {
		made, err := candmap.NextRoster(before, want, change, doc)
		if err == nil {
			r.known[want] = made
		}
		return made, err
	}
	if change != nil {
		return known, nil // whoever has before can make it
	}
	for d := range known.Docs() {
		if (before == nil || before.Docs()[d] == nil) && doc(d) == nil {
			return nil, cluster.Errorf(cluster.CodeNotFound, "document %s is missing", d.Short())
		}
	}
	return known, nil
}

// store keeps a light node's data in memory. It implements candmap.Store.
type store struct {
	all *rosters

	mu    sync.Mutex
	saved candmap.Saved
	docs  map[cluster.Digest][]byte
}

func (s *store) Load() (candmap.Saved, error) { return s.saved, nil }

func (s *store) SaveCurrent(candmap.Envelope) error { return nil } // a light node never restarts

func (s *store) SaveLink(l candmap.Link, e candmap.Envelope) error {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	s.all.links[l] = e
	return nil
}

func (s *store) Link(l candmap.Link) (candmap.Envelope, error) {
	s.all.mu.Lock()
	defer s.all.mu.Unlock()
	if e, ok := s.all.links[l]; ok {
		return e, nil
	}
	return candmap.Envelope{}, fs.ErrNotExist
}

func (s *store) DropLink(candmap.Link) error { return nil } // others may need it

func (s *store) SaveLast(_, _ time.Time) error { return nil }

func (s *store) SaveRoster(_ cluster.Digest, docs map[cluster.Digest][]byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.docs = docs
	return nil
}

func (s *store) SyncRoster(index cluster.Digest, docs map[cluster.Digest][]byte) error {
	return s.SaveRoster(index, docs)
}

func (s *store) Doc(d cluster.Digest) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.docs[d], nil
}

func (s *store) SaveEvidence(_, _ candmap.Envelope) (bool, error) { return true, nil }

// terms keeps the newest stamp in memory. It implements rpc.TermStore.
type terms struct {
	mu      sync.Mutex
	highest rpc.Stamp
}

func (t *terms) Highest() rpc.Stamp {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.highest
}

func (t *terms) Raise(s rpc.Stamp) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s.Newer(t.highest) {
		t.highest = s
	}
	return nil
}
