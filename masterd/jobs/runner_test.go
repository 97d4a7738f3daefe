package jobs

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"rolekey/masterd/engine"
	"rolekey/masterd/services/rotator"
	"rolekey/masterd/state"
)

// newRunner builds a runner as the leader does. m is w or a type that embeds it. Each master gets
// a new driver, so it knows nothing that the last one kept in memory.
func (w *world) newRunner(m engine.Master) *engine.Runner {
	w.mu.Lock()
	w.driver = rotator.New(m)
	w.mu.Unlock()
	return engine.New(m, Table, zap.NewNop())
}

// reign lets one master run jobs until the job has ended, or the master. It
// returns why the master stopped; nil if it was only told to.
func (w *world) reign(id int64) error {
	w.t.Helper()
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	w.kill = cancel
	done := make(chan error, 1)
	go func() { done <- w.newRunner(w).Run(ctx) }()
	enough := errors.New("the test has seen enough")
	for {
		changed := w.Watch()
		if w.job(id).Status.Ended() {
			cancel(enough)
		}
		select {
		case err := <-done:
			if errors.Is(err, enough) {
				return nil
			}
			return err
		case <-changed:
		case <-time.After(time.Minute):
			w.t.Fatalf("job %d is still %s", id, w.job(id).Status)
		}
	}
}

// finish lets one master finish the job and returns it.
func (w *world) finish(id int64) *state.Job {
	w.t.Helper()
	if err := w.reign(id); err != nil {
		w.t.Fatalf("the master stopped: %v", err)
	}
	w.checkFindings(w.job(id))
	return w.job(id)
}
