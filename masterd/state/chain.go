package state

import (
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
)

// ChainEntry is one committed version of the candidate map.
type ChainEntry struct {
	Version cluster.Version `json:"version"`
	Hash    cluster.Digest  `json:"hash"` // digest of Payload
	Payload []byte          `json:"payload"`

	// ChangesSigners is set if the map begins an epoch or changes the keys that sign maps. Such an entry is
	// never dropped from the chain.
	ChangesSigners bool `json:"authority"`

	Term uint64 `json:"term"` // raft term of the entry

	// Recovery holds signatures of the old recovery keys if this map replaces them.
	Recovery []candmap.Signature `json:"recovery,omitempty"`
}

// Head returns the newest committed map, or a zero entry before the first one.
func (s *State) Head() ChainEntry {
	if len(s.Chain) == 0 {
		return ChainEntry{}
	}
	return s.Chain[len(s.Chain)-1]
}

// Entry returns the chain entry of a version, if it is still kept.
func (s *State) Entry(v cluster.Version) (ChainEntry, bool) {
	i, ok := slices.BinarySearchFunc(s.Chain, v, func(e ChainEntry, v cluster.Version) int { return e.Version.Compare(v) })
	if !ok {
		return ChainEntry{}, false
	}
	return s.Chain[i], true
}

// After returns the entries newer than v that are kept, oldest first.
func (s *State) After(v cluster.Version) []ChainEntry {
	i := slices.IndexFunc(s.Chain, func(e ChainEntry) bool { return e.Version.Newer(v) })
	if i < 0 {
		return nil
	}
	return slices.Clone(s.Chain[i:])
}

// Replaced reports whether map e is followed in the chain by a map with an earlier date. If so, the
// date of e came from a wrong clock. The voters may then have refused to sign e, and nodes may skip e.
//
// A map that begins an epoch or changes the recovery keys cannot be skipped, because only the recovery
// keys can sign such a change. Replaced returns false for such a map.
func (s *State) Replaced(e ChainEntry) bool {
	later := s.After(e.Version)
	i := len(s.Chain) - len(later) - 1
	if len(later) == 0 || len(e.Recovery) > 0 || i < 1 || s.Chain[i-1].Version.Epoch != e.Version.Epoch {
		return false
	}
	issued := issuedAt(e)
	return slices.ContainsFunc(later, func(l ChainEntry) bool { return issuedAt(l).Before(issued) })
}

func issuedAt(e ChainEntry) time.Time {
	m, err := candmap.DecodeMap(e.Payload)
	if err != nil {
		return time.Time{} // cannot happen: the chain was validated when it was loaded
	}
	return m.Issued
}

// extend appends e to a copy of the given chain of maps, and returns the copy. The original is shared
// with older states and stays unchanged. All entries with the ChangesSigners flag are kept. Of the other
// entries, at most the newest ChainRecent are kept.
func extend(chain []ChainEntry, e ChainEntry) []ChainEntry {
	out := make([]ChainEntry, 0, len(chain)+1)
	surplus := 1 - ChainRecent // becomes the number of old entries to drop
	for _, c := range chain {
		if !c.ChangesSigners {
			surplus++
		}
	}

	for _, c := range chain {
		if c.ChangesSigners || surplus <= 0 {
			out = append(out, c)
			continue
		}
		surplus--
	}
	return append(out, e)
}

// newEntry returns the chain entry of a map that follows prev.
func newEntry(m *candmap.Map, payload []byte, prev *candmap.Map, term uint64) ChainEntry {
	changes := prev == nil || prev.Epoch != m.Epoch || !prev.Authority().Equal(m.Authority())
	return ChainEntry{Version: m.At(), Hash: cluster.DigestOf(payload), Payload: payload, ChangesSigners: changes, Term: term}
}
