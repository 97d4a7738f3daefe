package consensus

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// fsm is the raft state machine that holds the replicated state. Raft calls Apply and Restore from a
// single goroutine. Other goroutines read the state by loading the atomic pointer current.
type fsm struct {
	current atomic.Pointer[state.State]
	applied atomic.Uint64 // index of the last entry that Apply has applied; 0 if none yet
	stopped atomic.Bool   // set once an entry or a snapshot could not be understood
	fatal   func(error)

	// The field received holds the message whose snapshot raft is installing, or nil.
	received atomic.Pointer[Message]
	// The field volume is the number of bytes in all snapshots and entries that have been applied.
	volume atomic.Int64

	observer    Observer      // may be nil
	checkpoint  func() error  // calls the observer's Checkpoint
	snapshotted atomic.Uint64 // index of the newest snapshot; set only if there is an observer

	mu      sync.Mutex
	changed chan struct{} // closed and replaced whenever the state changes
}

func newFSM(fatal func(error)) *fsm {
	f := &fsm{fatal: fatal, changed: make(chan struct{})}
	f.current.Store(state.New())
	return f
}

// watchState returns a channel that is closed when the replicated state next changes.
func (f *fsm) watchState() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.changed
}

func (f *fsm) setState(s *state.State) {
	f.current.Store(s)
	f.mu.Lock()
	defer f.mu.Unlock()
	close(f.changed)
	f.changed = make(chan struct{})
}

// errStopped is the result of applying a log entry that this release does not understand, and of
// applying any entry after that one.
var errStopped = cluster.Errorf(cluster.CodeUnsupportedFormat, "raft's log holds an entry that this release does not understand").
	WithHint("upgrade this node")

// Apply implements raft.FSM. An unknown command stops the daemon, because a replica that
// skipped it would differ from the others. Until the daemon has stopped, no later entry
// is applied either.
func (f *fsm) Apply(l *raft.Log) any {
	if f.stopped.Load() {
		return state.Result{Err: errStopped}
	}

	change, err := f.current.Load().ApplyEntry(l.Data, l.Index, l.Term)
	if err != nil {
		f.stopped.Store(true)
		f.fatal(fmt.Errorf("apply raft entry %d: %w", l.Index, err))
		return state.Result{Err: errStopped}
	}

	if f.observer != nil {
		f.observer.NoteChange(change)
	}

	f.setState(change.After)
	f.applied.Store(l.Index)
	f.volume.Add(int64(len(l.Data)))
	return change.Result
}

// Snapshot implements raft.FSM. It copies nothing, because the state is immutable.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if f.stopped.Load() {
		// The state lacks an entry that raft considers applied, so a snapshot of it would be wrong.
		return nil, fmt.Errorf("snapshot: %w", errStopped)
	}

	s := snapshot{f.current.Load()}
	if f.observer == nil {
		return s, nil
	}
	return observedSnapshot{snapshot: s, fsm: f, index: f.applied.Load()}, nil
}

// Restore implements raft.FSM. It always reads the whole snapshot from r. It does not decode a snapshot
// that equals f.received byte for byte, because checkSnapshot has just decoded these bytes.
func (f *fsm) Restore(r io.ReadCloser) (err error) {
	defer func() { err = errors.Join(err, r.Close()) }()
	b, s, err := f.readSnapshot(r)
	if err != nil {
		return fmt.Errorf("read snapshot: %w", err)
	}
	f.volume.Add(int64(len(b)))

	if f.stopped.Load() {
		// When a snapshot fails to restore, raft tries an older one. Refuse that, too, so that the node
		// does not continue with an outdated state.
		return fmt.Errorf("restore snapshot: %w", errStopped)
	}

	if s == nil {
		defer releaseMemory(int64(len(b)))
		s, err = state.DecodeSnapshot(b)
	}
	if cluster.IsNewerData(err) {
		f.stopped.Store(true)
		f.fatal(fmt.Errorf("restore snapshot: %w", err))
	}
	if err != nil {
		return fmt.Errorf("restore snapshot: %w", err)
	}

	f.noteSnapshot(s, r)
	f.setState(s)
	return nil
}

// readSnapshot returns the content of r. If the content equals the snapshot in f.received, it also
// returns the decoded state of that snapshot, and makes no copy of the content.
func (f *fsm) readSnapshot(r io.Reader) ([]byte, *state.State, error) {
	if m := f.received.Load(); m != nil {
		other, err := compareContent(r, m.snapshot)
		if err != nil || other == nil {
			return m.snapshot, m.decoded, err
		}
		r = other
	}

	b, err := readStoredSnapshot(r)
	return b, nil, err
}

type snapshot struct{ s *state.State }

// Persist implements raft.FSMSnapshot.
func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if err := state.WriteSnapshot(sink, s.s); err != nil {
		return errors.Join(fmt.Errorf("write snapshot: %w", err), sink.Cancel())
	}
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (snapshot) Release() {}
