package consensus

import (
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// Office is the leadership of one server in one term.
type Office struct {
	Term   uint64
	Leader raft.ServerID
}

// Rules say whom this node follows and elects. A cluster has them as soon as all nodes know
// them.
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
	term uint64
	last atomic.Pointer[Office]
}

func newVoteStore(s raft.StableStore) *voteStore {
	v := &voteStore{StableStore: s}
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

// SetUint64 implements raft.StableStore.
func (v *voteStore) SetUint64(key []byte, n uint64) error {
	err := v.StableStore.SetUint64(key, n)
	if string(key) == keyVoteTerm && err == nil {
		v.term = n
	}
	return err
}

// Set implements raft.StableStore.
func (v *voteStore) Set(key, value []byte) error {
	err := v.StableStore.Set(key, value)
	if string(key) == keyVoteServer && err == nil {
		v.last.Store(&Office{v.term, raft.ServerID(value)})
	}
	return err
}
