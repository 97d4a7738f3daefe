package rpc

import "sync"

// slotKey identifies a peer for the limit on concurrent memory-intensive calls.
type slotKey struct {
	tier Tier
	who  [16]byte // the source network for TierOpen; otherwise the node's UUID, whichever certificate it uses
}

// slots limits how many calls with large bodies or replies run at once. Each access tier has its own
// quota, so unauthenticated peers cannot starve members, and members cannot starve candidates.
type slots struct {
	limits *Limits

	mu    sync.Mutex
	total [TierCandidate]int // slots in use by each tier below TierCandidate
	each  map[slotKey]int
}

func newSlots(l *Limits) *slots { return &slots{limits: l, each: map[slotKey]int{}} }

// candidateShare is how many times more large calls a candidate may have in flight
// than a member.
const candidateShare = 8

func (s *slots) acquireSlot(c *conn, g *Grant) (slotKey, bool) {
	key := slotKey{min(g.Tier, TierCandidate), g.Node}
	most := s.limits.LargeCallsEach
	switch key.tier {
	case TierOpen:
		key.who = c.net.As16()
	case TierCandidate:
		most *= candidateShare
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	n := s.each[key]
	if n >= most || (key.hasTierLimit() && s.total[key.tier] >= s.limits.LargeCalls) {
		return slotKey{}, false
	}

	s.each[key] = n + 1
	if key.hasTierLimit() {
		s.total[key.tier]++
	}
	return key, true
}

func (s *slots) releaseSlot(key slotKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := s.each[key]; n > 1 {
		s.each[key] = n - 1
	} else {
		delete(s.each, key)
	}
	if key.hasTierLimit() {
		s.total[key.tier]--
	}
}

// hasTierLimit reports whether the callers of k's tier share a total limit, in addition to the limit
// for each peer. Candidates have no total limit, because there are few of them.
func (k slotKey) hasTierLimit() bool { return k.tier < TierCandidate }
