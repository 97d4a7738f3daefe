package consensus

import (
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// LeaderTerm identifies a leader and the raft term in which it leads. The same pair of server and term is
// also used to record a vote and the target of a leadership transfer.
type LeaderTerm struct {
	Term   uint64
	Leader raft.ServerID
}

// Rules restrict which servers this node follows and votes for, beyond what raft itself requires. The
// rules are enabled once the cluster's feature level guarantees that all nodes implement them.
type Rules struct {
	// Majority makes this node follow a leader only if a majority of the voters supports that leader.
	Majority bool

	// Master implements the setting failover-by=master. While the master is available, this node
	// refuses to vote for other servers. The exception is a server that the master has chosen as its
	// successor.
	Master bool
}

func (n *Node) readRules() Rules {
	if ask := n.cfg.Hooks.Rules; ask != nil {
		return ask()
	}
	return Rules{}
}

// Keys under which raft stores its last vote in the stable store. Raft writes the term first, then the
// server.
const (
	keyVoteTerm   = "LastVoteTerm"
	keyVoteServer = "LastVoteCand"
)

// voteStore wraps raft's stable store and observes the writes, in order to track which server this node
// last voted for.
type voteStore struct {
	raft.StableStore
	term   uint64
	last   atomic.Pointer[LeaderTerm]
	stored func()       // called after each SetUint64
	writes atomic.Int32 // number of writes in progress

	raising chan struct{} // lock that is held while the current term is written
	current uint64        // the highest term that was written
}

func newVoteStore(s raft.StableStore) *voteStore {
	v := &voteStore{StableStore: s, stored: func() {}, raising: make(chan struct{}, 1)}
	v.last.Store(new(LeaderTerm))
	term, err := s.GetUint64([]byte(keyVoteTerm))
	if err != nil {
		return v // this node has never voted
	}
	if server, err := s.Get([]byte(keyVoteServer)); err == nil {
		v.last.Store(&LeaderTerm{term, raft.ServerID(server)})
	}
	return v
}

// SetUint64 implements raft.StableStore. It refuses to lower the stored current term. Raft's heartbeat
// handler could attempt that if it races with the start of an election on this node; see keepsTerm.
func (v *voteStore) SetUint64(key []byte, n uint64) error {
	defer v.stored()
	v.writes.Add(1)
	defer v.writes.Add(-1)

	if string(key) == keyTerm {
		v.raising <- struct{}{}
		defer func() { <-v.raising }()
		if n < v.current {
			return fmt.Errorf("term %d is older than the stored term %d", n, v.current)
		}
		v.current = n
	}

	err := v.StableStore.SetUint64(key, n)
	if string(key) == keyVoteTerm && err == nil {
		v.term = n
	}
	return err
}

// Set implements raft.StableStore.
func (v *voteStore) Set(key, value []byte) error {
	v.writes.Add(1)
	defer v.writes.Add(-1)
	err := v.StableStore.Set(key, value)
	if string(key) == keyVoteServer && err == nil {
		v.last.Store(&LeaderTerm{v.term, raft.ServerID(value)})
	}
	return err
}

// isStoringOwnVote reports whether this node has started an election but is still writing its term or
// vote to disk, so that it may not have sent its vote requests yet. On a slow disk this lasts long
// enough for another voter to start an election, too, which would split the votes.
func (n *Node) isStoringOwnVote() bool { return n.Campaigns() && n.votes.writes.Load() > 0 }
