package consensus

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"rolekey/masterd/state"
)

// Observer is told how the state changes, in the order of the log. NoteChange and NoteSnapshot run in raft's
// goroutine for the state machine, before the new state becomes visible, and must not block.
type Observer interface {
	// NoteChange is called for each command, also for a refused one, and again in a replay after a restart.
	NoteChange(state.Change)

	// NoteSnapshot is called when s, the state after the entry with the given index, replaces the state.
	NoteSnapshot(s *state.State, index uint64)

	// Checkpoint returns nil once the observer needs no replay of the commands that it has been told of.
	Checkpoint(context.Context) error
}

// maxPostponed is the number of entries after the newest snapshot from which the next snapshot is taken
// even if the Observer has no checkpoint. It limits the size of the log and the duration of a replay.
const maxPostponed = 4096

// observedSnapshot is a snapshot that waits for the Observer before it is written. Raft replays only the
// entries after its newest snapshot, so an Observer that is behind would miss the others after a restart.
type observedSnapshot struct {
	snapshot
	fsm   *fsm
	index uint64 // the last command that the snapshot includes
}

// Persist implements raft.FSMSnapshot. After an error, raft tries again a few minutes later.
func (s observedSnapshot) Persist(sink raft.SnapshotSink) error {
	mayPostpone := s.index < s.fsm.snapshotted.Load()+maxPostponed
	if err := s.fsm.checkpoint(); err != nil && mayPostpone {
		return errors.Join(fmt.Errorf("the snapshot is postponed: %w", err), sink.Cancel())
	}

	err := s.snapshot.Persist(sink)
	if err == nil {
		s.fsm.snapshotted.Store(s.index)
	}
	return err
}

// setObserver makes f report to o, which may be nil. A snapshot waits for o only until life is done.
func (f *fsm) setObserver(life context.Context, o Observer) {
	f.observer = o
	f.checkpoint = func() error { return o.Checkpoint(life) }
}

// noteSnapshot tells the Observer of the state s, which raft has read from r.
func (f *fsm) noteSnapshot(s *state.State, r io.Reader) {
	if source := findStoredSnapshot(r); source != nil && f.observer != nil {
		f.snapshotted.Store(source.index)
		f.observer.NoteSnapshot(s, source.index)
	}
}
