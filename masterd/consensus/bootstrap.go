package consensus

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"rolekey/masterd/state"
)

// Bootstrap creates a raft cluster by writing its initial state as a raft snapshot, with server id as the
// only voter. Raft starts from this snapshot like from any other, so bootstrapping needs no election.
//
// For a new cluster, index and term are 1. For a state that comes from an earlier raft log, they must
// come after the end of that log, so that nodes which have seen the earlier log accept the new one.
func Bootstrap(id raft.ServerID, stable raft.StableStore, snaps raft.SnapshotStore, first *state.State, index, term uint64) error {
	old, err := snaps.List()
	if err != nil {
		return fmt.Errorf("bootstrap cluster: %w", err)
	}
	if len(old) > 0 {
		return errors.New("bootstrap cluster: there is a raft state already")
	}

	if err := stable.SetUint64([]byte("CurrentTerm"), term); err != nil {
		return fmt.Errorf("bootstrap cluster: %w", err)
	}

	servers := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: id, Address: raft.ServerAddress(id)}}}
	// Pass a transport, because snapshot stores that write raft's older format use it to encode the
	// peers.
	sink, err := snaps.Create(raft.SnapshotVersionMax, index, term, servers, index, NewTransport(id, nil))
	if err != nil {
		return fmt.Errorf("bootstrap cluster: %w", err)
	}
	if err := (snapshot{first}).Persist(sink); err != nil {
		return fmt.Errorf("bootstrap cluster: %w", err)
	}
	return nil
}
