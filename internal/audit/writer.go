package audit

import (
	"time"

	"go.uber.org/zap"
)

// writer writes to the file. Nothing else uses it.
type writer struct {
	*queue
	node func() string
	end  chan struct{}

	file    file      // nil: not open
	dirty   time.Time // time of the first write that is not synced; zero: none
	failing bool      // since the last success
	rest    [][]byte
}

// run writes until end closes, and then everything that can be written at once.
func (w *writer) run() {
	timer := time.NewTimer(0)
	defer timer.Stop()

	for ending := false; ; {
		ok := w.round(ending)
		if ending {
			w.close()
			return
		}

		timer.Reset(w.pause(ok))
		select {
		case <-w.wake:
			if !ok { // after an error, new lines do not shorten the pause
				select {
				case <-timer.C:
				case <-w.end:
					ending = true
				}
			}
		case <-timer.C:
			w.sync()
		case <-w.end:
			ending = true
		}
	}
}

// pause returns how long to wait if nothing wakes the writer.
func (w *writer) pause(ok bool) time.Duration {
	if !ok {
		return retryPause
	}
	pause := time.Hour // nothing is due
	if !w.dirty.IsZero() {
		pause = max(0, syncPause-time.Since(w.dirty))
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if due, any := w.shares.due(); any {
		pause = min(pause, due)
	}
	return pause
}

// round writes the queued lines, and reports whether none is left.
func (w *writer) round(ending bool) bool {
	for {
		if len(w.rest) == 0 {
			w.take(ending)
		}
		if len(w.rest) == 0 {
			return true
		}
		if err := w.write(w.rest[0]); err != nil {
			w.fail(err)
			return false
		}
		w.written(len(w.rest[0]))
		w.rest = w.rest[1:]
	}
}

// take takes the lines from the queue. It adds a line about lost events, and from time to
// time one about omitted events.
func (w *writer) take(ending bool) {
	w.mu.Lock()
	reopen := w.reopen
	lost := w.untold
	left := int64(0)
	w.rest = w.lines
	w.lines = nil
	w.reopen = false
	w.untold = 0
	if due, any := w.shares.due(); any && (due == 0 || ending) {
		left, w.shares.left = w.shares.left, 0
	}
	w.mu.Unlock()
	if reopen {
		w.close() // without mu, because it waits for the disk
	}
	if lost > 0 {
		w.cfg.Log.Warn("audit lines were lost because the disk did not take them", zap.Int64("count", lost))
		w.tell(Event{Act: LinesLost, Outcome: Failed, Count: lost})
	}
	if left > 0 {
		w.tell(Event{Act: LinesLeftOut, Count: left})
	}
}

// tell adds a line about the log itself.
func (w *writer) tell(e Event) {
	b := w.encode(w.node(), e)
	w.rest = append(w.rest, b)
	w.mu.Lock()
	w.bytes += len(b)
	w.mu.Unlock()
}

func (w *writer) write(b []byte) error {
	if w.file == nil {
		f, err := w.cfg.open(w.cfg.Path)
		if err != nil {
			return err
		}
		w.file = f
	}
	_, err := w.file.Write(b)
	return err
}

// written records a successful write.
func (w *writer) written(n int) {
	w.mu.Lock()
	w.bytes -= n
	w.mu.Unlock()
	if w.dirty.IsZero() {
		w.dirty = time.Now()
	}
	if w.failing {
		w.failing = false
		w.cfg.Log.Info("audit log is written again", zap.String("path", w.cfg.Path))
	}
}

// fail records an error. The file will be opened again, which ends an incomplete line.
func (w *writer) fail(err error) {
	if !w.failing {
		w.failing = true
		w.cfg.Log.Error("audit log cannot be written; lines wait, and the newest are lost when there are too many", zap.Error(err))
	}
	w.close()
}

func (w *writer) sync() {
	if w.file == nil || w.dirty.IsZero() {
		return
	}
	w.dirty = time.Time{}
	if err := w.file.Sync(); err != nil {
		w.fail(err)
	}
}

func (w *writer) close() {
	if w.file == nil {
		return
	}
	f := w.file
	if !w.dirty.IsZero() {
		w.dirty = time.Time{}
		if err := f.Sync(); err != nil {
			w.cfg.Log.Warn("audit log is not on the disk yet", zap.Error(err))
		}
	}
	w.file = nil
	if err := f.Close(); err != nil {
		w.cfg.Log.Warn("cannot close audit log", zap.Error(err))
	}
}
