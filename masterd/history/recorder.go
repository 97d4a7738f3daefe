package history

import (
	"context"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/paths"
	"rolekey/internal/report/audit"
	"rolekey/internal/task"
)

const (
	// saveDelay is the time from a written event to the next checkpoint, and between attempts at a checkpoint.
	saveDelay = 5 * time.Second

	// checkpointTimeout is how long a snapshot or a shutdown waits for a checkpoint.
	checkpointTimeout = 2 * time.Second
)

// Config configures a Recorder.
type Config struct {
	Paths paths.Layout
	Audit *audit.Log       // masterd's audit log
	Now   func() time.Time // this node's clock
	Log   *zap.Logger
}

// Recorder writes the events of the commands that this node applies. A daemon has one Recorder, which outlasts
// each start and stop of raft. Its methods may be called concurrently.
type Recorder struct {
	cfg Config

	wake    chan struct{}   // wakes writeItems
	written chan struct{}   // tells savePositions that the log has new lines
	rotated chan struct{}   // makes savePositions save at once
	saves   chan chan error // passes the calls of Checkpoint to savePositions

	mu       sync.Mutex
	queue    []item
	queued   uint64    // the number of items that were ever queued
	handled  uint64    // the number of items whose lines are in the audit log's queue
	position position  // the position after these items; zero before the first
	progress task.Bell // rings when handled increases
}

// NewRecorder returns a Recorder. Until Start is called, the commands wait in its queue.
func NewRecorder(cfg Config) *Recorder {
	return &Recorder{
		cfg:     cfg,
		wake:    make(chan struct{}, 1),
		written: make(chan struct{}, 1),
		rotated: make(chan struct{}, 1),
		saves:   make(chan chan error),
	}
}

// Start runs the Recorder in the background, and returns a function that makes a checkpoint and stops it. Call
// that function after raft has stopped, and before the audit log stops.
func (r *Recorder) Start(ctx context.Context) (stop func()) {
	ctx = context.WithoutCancel(ctx)
	life, cancel := context.WithCancel(ctx)
	ended := make(chan struct{}, 2)
	for _, loop := range []func(context.Context){r.writeItems, r.savePositions} {
		go func() {
			loop(life)
			ended <- struct{}{}
		}()
	}

	return func() {
		limit := time.NewTimer(checkpointTimeout)
		defer limit.Stop()
		if err := r.Checkpoint(ctx); err != nil {
			r.cfg.Log.Warn("the audit log may lack the latest changes until the next start", zap.Error(err))
		}

		cancel()
		for range cap(ended) {
			select {
			case <-ended:
			case <-limit.C:
				return // a goroutine that waits for a hanging disk cannot be interrupted
			}
		}
	}
}

// Flush waits until the audit log has the events of all commands that the Recorder was told of before the call.
func (r *Recorder) Flush(ctx context.Context) error {
	// While the log fails, the Recorder may be waiting for room. Report the failure instead of waiting, too.
	if !r.cfg.Audit.FindFailure().IsZero() {
		if err := r.cfg.Audit.Flush(ctx); err != nil {
			return err
		}
	}

	if err := r.awaitQueue(ctx); err != nil {
		return err
	}
	return r.cfg.Audit.Flush(ctx)
}

// Checkpoint implements consensus.Observer. It gives up after checkpointTimeout.
func (r *Recorder) Checkpoint(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, checkpointTimeout)
	defer cancel()

	done := make(chan error, 1)
	err := r.awaitQueue(ctx)
	for saves := r.saves; err == nil; {
		select {
		case saves <- done:
			saves = nil
		case err = <-done:
			if err == nil {
				return nil
			}
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
	}
	return fmt.Errorf("write the changes to the audit log: %w", err)
}

// NoteRotation starts a checkpoint, because a restart may not find the lines of a rotated file.
func (r *Recorder) NoteRotation() { task.Poke(r.rotated) }

// awaitQueue waits until the items that were queued before the call are handled.
func (r *Recorder) awaitQueue(ctx context.Context) error {
	r.mu.Lock()
	wanted := r.queued
	r.mu.Unlock()
	task.Poke(r.wake)

	for {
		progress := r.progress.Wait()
		r.mu.Lock()
		isDone := r.handled >= wanted
		r.mu.Unlock()
		if isDone {
			return nil
		}

		select {
		case <-progress:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// writeItems writes the lines of the queued items until ctx is done.
func (r *Recorder) writeItems(ctx context.Context) {
	var w *writer // created for the first item, so that a node without history reads no file
	for {
		it, ok := r.dequeue()
		if !ok {
			select {
			case <-r.wake:
				continue
			case <-ctx.Done():
				return
			}
		}

		if w == nil {
			w = newWriter(r.cfg)
		}
		link := w.at.Link
		if w.writeItem(ctx, it) != nil {
			return
		}

		r.mu.Lock()
		r.position = w.at
		r.handled++
		r.mu.Unlock()
		r.progress.Ring()
		if w.at.Link != link {
			task.Poke(r.written)
		}
	}
}

// savePositions makes the checkpoints until ctx is done.
func (r *Recorder) savePositions(ctx context.Context) {
	s := saver{cfg: r.cfg}
	var due <-chan time.Time // nil while no checkpoint is planned
	for {
		written := r.written
		if due != nil {
			written = nil
		}

		done := make(chan error, 1)
		select {
		case <-written:
			due = time.After(saveDelay)
			continue
		case <-due:
		case <-r.rotated:
		case done = <-r.saves:
		case <-ctx.Done():
			return
		}

		r.mu.Lock()
		at := r.position
		r.mu.Unlock()
		err := s.savePosition(ctx, at)
		done <- err

		due = nil
		if err != nil {
			due = time.After(saveDelay)
		}
	}
}
