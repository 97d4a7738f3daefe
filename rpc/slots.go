package rpc

import "sync"

// slotKey identifies the peer for which a call that uses much memory is counted.
type slotKey struct {
	tier Tier
	who  [16]byte // a stranger's network; anybody else's node, whichever certificate it shows
}

// slots limit how many large bodies and answers are in memory. Each tier has its
// own slots, so strangers take none from members, and members none from candidates.
type slots struct {
	limits *Limits

	mu    sync.Mutex
	total [TierCandidate]int // of the tiers below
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

// hasTierLimit reports whether there is also a limit for all callers of the tier
// together. There are few candidates, so they need none.
func (k slotKey) hasTierLimit() bool { return k.tier < TierCandidate }
