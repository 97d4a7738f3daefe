package health

import (
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/state"
)

// GracePeriod is how long a working node may take to follow a change before the delay is reported as a
// fault. Each change has its own period, so that later changes cannot hide a lasting fault.
const GracePeriod = 5 * time.Second

// RecentMaps tells which maps were issued within the last GracePeriod, and so may still be on their way
// to the nodes. It decodes a map only when needed, and at most once. It is not safe for concurrent use.
type RecentMaps struct {
	now     time.Time
	chain   []state.ChainEntry // the newest maps, oldest first and without gaps
	decoded []*candmap.Map     // the maps of chain, at the same indexes; nil until decoded
}

// NewRecentMaps returns the maps of s that are recent at the time now.
func NewRecentMaps(s *state.State, now time.Time) *RecentMaps {
	chain := s.Chain[max(0, len(s.Chain)-state.ChainRecent):]
	r := &RecentMaps{now: now, chain: chain, decoded: make([]*candmap.Map, len(chain))}
	if len(chain) > 0 {
		r.decoded[len(chain)-1] = s.HeadMap()
	}
	return r
}

// FindDate returns when the map with version v was issued, or the zero time if that map is not recent.
func (r *RecentMaps) FindDate(v cluster.Version) time.Time {
	i := r.findIndex(v)
	if !r.isRecent(i) {
		return time.Time{}
	}
	return r.decodeMap(i).Issued
}

// hasAny reports whether the newest map is recent.
func (r *RecentMaps) hasAny() bool { return r.isWithinGrace(len(r.chain) - 1) }

// areAllAfter reports whether there is a recent map, and all maps after version v are recent.
func (r *RecentMaps) areAllAfter(v cluster.Version) bool {
	i := r.findIndex(v)
	return i >= 0 && r.isRecent(min(i+1, len(r.chain)-1))
}

// havePromoted reports whether a recent map has made node id a master candidate. The node must be a
// candidate in the newest map.
func (r *RecentMaps) havePromoted(id cluster.NodeID) bool {
	isNode := func(c candmap.Candidate) bool { return c.UUID == id }
	for i := len(r.chain) - 1; i > 0 && r.isRecent(i); i-- {
		if before := r.decodeMap(i - 1); before != nil && !slices.ContainsFunc(before.Candidates, isNode) {
			return true
		}
	}
	return false
}

// findIndex returns the index of version v in r.chain, or -1.
func (r *RecentMaps) findIndex(v cluster.Version) int {
	return slices.IndexFunc(r.chain, func(e state.ChainEntry) bool { return e.Version == v })
}

// isRecent reports whether the map at index i is recent. It checks the newest map first, so that a
// cluster without changes needs no decoding.
func (r *RecentMaps) isRecent(i int) bool { return r.hasAny() && r.isWithinGrace(i) }

// isWithinGrace reports whether the date of the map at index i is less than GracePeriod from now. It
// returns false for a negative index, and for a map that is dated far ahead because the clock was set
// back since.
func (r *RecentMaps) isWithinGrace(i int) bool {
	if i < 0 {
		return false
	}
	m := r.decodeMap(i)
	return m != nil && r.now.Sub(m.Issued).Abs() < GracePeriod
}

// decodeMap returns the map at index i, or nil if it cannot be decoded.
func (r *RecentMaps) decodeMap(i int) *candmap.Map {
	if r.decoded[i] == nil {
		r.decoded[i], _ = candmap.DecodeMap(r.chain[i].Payload) // the chain was validated when it was loaded
	}
	return r.decoded[i]
}
