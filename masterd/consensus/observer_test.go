package consensus

import (
	"context"
	"errors"
	"testing"

	"rolekey/masterd/state"
)

// lateObserver counts the commands, and fails each checkpoint while err is set.
type lateObserver struct {
	changes int
	err     error
}

func (o *lateObserver) NoteChange(state.Change)           { o.changes++ }
func (o *lateObserver) NoteSnapshot(*state.State, uint64) {}
func (o *lateObserver) Checkpoint(context.Context) error  { return o.err }

func TestSnapshotWaitsForTheObserver(t *testing.T) {
	first, log, _ := commands(t)
	o := &lateObserver{}
	f := newFSM(func(err error) { t.Error(err) })
	f.setObserver(t.Context(), o)
	f.setState(first)
	if applyAll(f, log); o.changes != len(log) {
		t.Errorf("the observer was told of %d commands, want %d", o.changes, len(log))
	}

	failure := errors.New("the log cannot be written")
	for _, c := range []struct {
		index     uint64
		err       error
		isWritten bool
	}{
		{10, failure, false},
		{10, nil, true},
		{10 + maxPostponed - 1, failure, false},
		{10 + maxPostponed, failure, true},
	} {
		o.err = c.err
		f.applied.Store(c.index)
		s, err := f.Snapshot()
		if err != nil {
			t.Fatal(err)
		}

		var sink mem
		if err := s.Persist(&sink); (err == nil) != c.isWritten || sink.closed != c.isWritten || sink.canceled == c.isWritten {
			t.Errorf("at %d after %v: got %v, want the snapshot written: %v", c.index, c.err, err, c.isWritten)
		}
	}
}
