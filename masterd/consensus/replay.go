package consensus

import (
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"rolekey/masterd/state"
)

// Replay rebuilds the state from the newest snapshot and all later log entries on disk. It also returns
// the indexes and terms of that data.
//
// Replay applies even entries that may never have been committed. Without a majority of the voters,
// there is no way to tell which entries were committed. The result is reliable only if raft leaves the
// log and the snapshots unchanged during the call.
func Replay(store *Store, snaps *Snapshots) (*state.State, Position, error) {
	p, err := Probe(store, snaps)
	if err != nil {
		return nil, p, err
	}
	s, err := snaps.newestState()
	if err != nil {
		return nil, p, fmt.Errorf("replay: %w", err)
	}

	for i := p.SnapshotIndex + 1; i <= p.LastIndex; i++ {
		var l raft.Log
		if err := store.GetLog(i, &l); err != nil {
			return nil, p, fmt.Errorf("replay: %w", err)
		}
		if l.Type != raft.LogCommand {
			continue
		}

		c, err := state.DecodeCommand(l.Data)
		if err != nil {
			return nil, p, fmt.Errorf("replay entry %d: %w", i, err)
		}

		var result state.Result
		s, result = s.Apply(c, l.Index, l.Term) // a command that was originally rejected is rejected again
		if result.Err == nil && !isRoutine(c) {
			p.Changed = c.Time
		}
	}

	return s, p, nil
}

// isRoutine reports whether c is a command that a cluster commits even when no user changes anything.
// Replay ignores such commands when it determines the time of the last change. A node whose disk was
// reverted to an old copy keeps logging routine commands, so their times would make the outdated state
// look recent.
func isRoutine(c state.Command) bool {
	switch c.Kind {
	case state.KindJobSubmit, state.KindJobUpdate, state.KindJobArchive, state.KindNodeCerts, state.KindHostKeysClaim,
		state.KindGrantIssue, state.KindRestartPermit, state.KindRevocationsConfirm, state.KindGanetiReport:
		return true
	}
	return c.Actor == state.SelfActor
}

func (s *Snapshots) newestState() (_ *state.State, err error) {
	metas, err := s.List()
	if err != nil || len(metas) == 0 {
		return state.New(), err
	}

	_, r, err := s.Open(metas[0].ID)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.Close()) }()

	b, err := io.ReadAll(io.LimitReader(r, maxSnapshot+1))
	if err != nil {
		return nil, err
	}
	return state.DecodeSnapshot(b)
}
