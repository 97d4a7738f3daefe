package audit

import (
	"time"

	"go.uber.org/zap"
)

// writer holds the state of the goroutine that moves lines from the queue to the log file. No other
// goroutine uses the open file.
type writer struct {
	*queue
	node func() string
	end  chan struct{}

	file    file      // the log file; nil while it is closed
	dirty   time.Time // time of the oldest unsynced write; zero if everything is synced
	failing bool      // an error has occurred since the last successful write
	rest    [][]byte
}

// run writes queued lines until w.end is closed. It then tries once to write the remaining lines, and
// closes the file.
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
			if !ok { // after an error, wait out the retry delay even if new lines arrive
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

// pause returns how long the writer may sleep until a retry, a sync or a report of omitted lines is
// due. ok tells whether the last round of writes succeeded.
func (w *writer) pause(ok bool) time.Duration {
	if !ok {
		return retryPause
	}

	pause := time.Hour // default if nothing is due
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

// round writes lines until the queue is empty and returns true, or returns false at the first error.
// ending is true for the final round at shutdown.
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

// take moves the queued lines to w.rest. If events were lost because the queue was full, it appends a
// line with their number. Events omitted by the rate limit get a similar line, once their report is
// due. The parameter ending is true at shutdown, and makes that report due immediately.
func (w *writer) take(ending bool) {
	w.mu.Lock()
	reopen := w.reopen
	lost := w.unreportedLost
	left := int64(0)
	w.rest = w.lines
	w.lines = nil
	w.reopen = false
	w.unreportedLost = 0
	if due, any := w.shares.due(); any && (due == 0 || ending) {
		left, w.shares.left = w.shares.left, 0
	}
	w.mu.Unlock()

	if reopen {
		w.close() // close waits for the disk, so it is called without holding w.mu
	}

	if lost > 0 {
		w.cfg.Log.Warn("audit lines were lost because the disk did not take them", zap.Int64("count", lost))
		w.appendOwnEvent(Event{Act: LinesLost, Outcome: Failed, Count: lost})
	}
	if left > 0 {
		w.appendOwnEvent(Event{Act: LinesLeftOut, Count: left})
	}
}

// appendOwnEvent appends e, an event about the log itself, to the lines being written, bypassing the queue's size
// limit.
func (w *writer) appendOwnEvent(e Event) {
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

// fail logs err, unless the writer is already failing, and closes the file. The next write reopens the
// file, which terminates any partially written line.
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
