package consensus

import (
	"fmt"
	"math"
	"sync"

	"github.com/hashicorp/raft"
)

// MaxTermJump limits how far the term of another server may be ahead of this node's term.
// Every election uses one term. A server that claims the last possible term would make
// all further elections impossible.
const MaxTermJump = 1 << 20

// AfterTerm returns the first term of a recovered cluster. It is the one after the last
// term. If more than half of all terms are used up, it is 1: a recovery begins a new
// epoch, in which older terms have no meaning.
func AfterTerm(last uint64) uint64 {
	if last >= math.MaxUint64/2 {
		return 1
	}
	return last + 1
}

// termLimit limits the terms that this node accepts from others.
type termLimit struct {
	refused func(from raft.ServerID, term uint64) // called for each refused term; may be nil

	mu    sync.Mutex
	known uint64 // the highest confirmed term
}

// confirmTerm confirms a term, so that terms near it are accepted.
func (l *termLimit) confirmTerm(term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.known = max(l.known, term)
}

// findHighestTerm returns the highest term that a node in term own accepts.
func (l *termLimit) findHighestTerm(own uint64) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	base := max(own, l.known)
	if base > math.MaxUint64-MaxTermJump {
		return math.MaxUint64
	}
	return base + MaxTermJump
}

// checkTerm refuses a term that is too far ahead.
func (l *termLimit) checkTerm(from raft.ServerID, own, term uint64) error {
	if term <= l.findHighestTerm(own) {
		return nil
	}
	if l.refused != nil {
		l.refused(from, term)
	}
	return fmt.Errorf("%s claims term %d, this is %d: no election can have led there", from, term, own)
}

// VouchTerm makes this node accept terms near the one that a majority of the voters has
// confirmed. Zero means that no majority can be asked, and raises the limit by one
// MaxTermJump. So a voter that was away for very long is accepted after some such steps,
// while a false claim still needs thousands of years to reach the last term.
func (n *Node) VouchTerm(term uint64) {
	if term == 0 {
		term = n.transport.terms.findHighestTerm(n.Term())
	}
	n.transport.terms.confirmTerm(term)
}

// termOf returns the term of a message that can raise raft's own term, or 0.
func termOf(m *Message) uint64 {
	switch c := m.cmd.(type) {
	case *raft.AppendEntriesRequest:
		return c.Term
	case *raft.RequestVoteRequest:
		return c.Term
	case *raft.RequestPreVoteRequest:
		return c.Term
	case *raft.InstallSnapshotRequest:
		return c.Term
	}
	return 0
}

// checkLogTerms refuses entries with a later term than their message. With such an entry
// at its end, a log would win against every honest log for ever.
func checkLogTerms(term uint64, logs ...uint64) error {
	for _, t := range logs {
		if t > term {
			return fmt.Errorf("an entry of term %d in a message of term %d", t, term)
		}
	}
	return nil
}
