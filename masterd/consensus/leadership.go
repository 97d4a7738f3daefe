package consensus

import (
	"fmt"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// Office is the leadership of one server in one term.
type Office struct {
	Term   uint64
	Leader raft.ServerID
}

// Rules restrict which servers this node follows and elects. They apply from the feature level at
// which all nodes implement them.
type Rules struct {
	Majority bool // it follows only a leader that a majority of the voters supports
	Master   bool // while the master is there, it elects another server only if the master hands over
}

func (n *Node) readRules() Rules {
	if ask := n.cfg.Hooks.Rules; ask != nil {
		return ask()
	}
	return Rules{}
}

// Keys under which raft stores its last vote. It writes the term first.
const (
	keyVoteTerm   = "LastVoteTerm"
	keyVoteServer = "LastVoteCand"
)

// voteStore is a stable store that remembers for whom this node voted last.
type voteStore struct {
	raft.StableStore
	term   uint64
	last   atomic.Pointer[Office]
	stored func()       // is called after each write of a number
	writes atomic.Int32 // that have not ended

	raising chan struct{} // held while the current term is written
	current uint64        // the highest term that was written
}

func newVoteStore(s raft.StableStore) *voteStore {
	v := &voteStore{StableStore: s, stored: func() {}, raising: make(chan struct{}, 1)}
	v.last.Store(new(Office))
	term, err := s.GetUint64([]byte(keyVoteTerm))
	if err != nil {
		return v // it has never voted
	}
	if server, err := s.Get([]byte(keyVoteServer)); err == nil {
		v.last.Store(&Office{term, raft.ServerID(server)})
	}
	return v
}

// SetUint64 implements raft.StableStore. It refuses to lower the current term, which a heartbeat could
// still try in the moment in which this node becomes a candidate; see keepsTerm.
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
		v.last.Store(&Office{v.term, raft.ServerID(value)})
	}
	return err
}

// isStoringOwnVote reports whether this node has begun an election, and may not have asked for the votes yet.
// On a slow disk that lasts long enough for another voter to begin one, too, which would split the votes.
func (n *Node) isStoringOwnVote() bool { return n.Campaigns() && n.votes.writes.Load() > 0 }
