package consensus

import (
	"fmt"
	"math"
	"sync"

	"github.com/hashicorp/raft"
)

// MaxTermJump limits how far the term of another server may be ahead of this node's term. Every
// election needs a new term, so without the limit a server could prevent all further elections by
// claiming the highest possible term.
const MaxTermJump = 1 << 20

// AfterTerm returns the first raft term of a recovered cluster whose previous term was last. That is
// normally last+1, but 1 if half of all possible terms are used up. Restarting at 1 is safe because a
// recovery begins a new epoch, in which older terms have no meaning.
func AfterTerm(last uint64) uint64 {
	if last >= math.MaxUint64/2 {
		return 1
	}
	return last + 1
}

// termLimit enforces MaxTermJump, the limit on how far ahead another server's raft term may be.
type termLimit struct {
	refused func(from raft.ServerID, term uint64) // called for each refused term; may be nil

	mu    sync.Mutex
	known uint64 // the highest term passed to confirmTerm
}

// confirmTerm records term as legitimate, so that terms up to MaxTermJump above it are accepted.
func (l *termLimit) confirmTerm(term uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.known = max(l.known, term)
}

// findHighestTerm returns the highest term that this node accepts from other servers. own is this
// node's current term.
func (l *termLimit) findHighestTerm(own uint64) uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	base := max(own, l.known)
	if base > math.MaxUint64-MaxTermJump {
		return math.MaxUint64
	}
	return base + MaxTermJump
}

// checkTerm returns an error if another server has claimed a term that is too far ahead. The
// parameters from, own and term are that server, this node's current term, and the claimed term.
func (l *termLimit) checkTerm(from raft.ServerID, own, term uint64) error {
	if term <= l.findHighestTerm(own) {
		return nil
	}
	if l.refused != nil {
		l.refused(from, term)
	}
	return fmt.Errorf("%s claims term %d, this is %d: no election can have led there", from, term, own)
}

// VouchTerm raises the highest term that this node accepts from other servers to term+MaxTermJump. A
// majority of the voters must have confirmed the given term.
//
// Pass 0 if no majority can be queried. The current limit then rises by MaxTermJump. A few such calls
// are enough to accept even a voter that was disconnected for a very long time. A lying server would
// still need thousands of years to reach the highest possible term.
func (n *Node) VouchTerm(term uint64) {
	if term == 0 {
		term = n.transport.terms.findHighestTerm(n.Term())
	}
	n.transport.terms.confirmTerm(term)
}

// termOf returns the term of m if m is a kind of message that can raise this node's term, and 0
// otherwise.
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

// checkLogTerms returns an error if a log entry in a message has a later term than the message itself.
// The parameter term is the message's term, and logs holds the entries' terms. In elections, a log
// that ended with such an entry would forever look more up to date than every honest log.
func checkLogTerms(term uint64, logs ...uint64) error {
	for _, t := range logs {
		if t > term {
			return fmt.Errorf("an entry of term %d in a message of term %d", t, term)
		}
	}
	return nil
}
