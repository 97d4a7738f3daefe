package keylogins

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/atomicfile"
	"rolekey/internal/task"
)

// Config.File has one JSON object on each line: a header, the whole state, and then the changes. So a login costs
// one short line. The file is written anew at the first and the last save of a run, after an error, and when the
// changes have become long. Config.RollbackFile is written only on these occasions.

const (
	fileFormat = 1

	savePause  = time.Second      // the shortest time between two writes of the file
	retryPause = 25 * time.Second // the delay after a failed write

	maxAppended = 1 << 20 // the size in bytes of the changes from which the file is written anew
)

// header is the first line of Config.File.
type header struct {
	Format int `json:"format"`

	// Exports has the digests of Config.RollbackFile before and after it was written together with this file. If
	// it has any other content, release 0.10.0 has run since.
	Exports []cluster.Digest `json:"exports"`
}

// diskState describes what the queue's files hold. Its lock is taken before Queue.mu.
type diskState struct {
	mu       sync.Mutex
	stored   *state // nil if Config.File must be written anew
	appended int
	export   cluster.Digest // the digest of Config.RollbackFile
	hasKept  bool           // true if Config.KeptFile must be removed once the queue is stored
}

// Run stores the queue whenever its logins have changed, and once more when ctx is done. Only Run and Flush wait
// for the disk.
func (q *Queue) Run(ctx context.Context) error {
	for isFailing := false; ; {
		select {
		case <-q.modified:
		case <-ctx.Done():
		}

		isLast := ctx.Err() != nil
		err := q.save(isLast)
		if err != nil && !isFailing {
			q.cfg.Log.Warn("cannot store the logins that the master has not examined yet", zap.Error(err))
		}
		if isLast {
			return context.Cause(ctx)
		}

		pause := savePause
		if isFailing = err != nil; isFailing {
			pause = retryPause
			task.Poke(q.modified)
		}
		_ = task.Pause(ctx, pause, nil) // the select above handles cancellation
	}
}

// Flush returns once the logins that were added before the call are on the disk.
func (q *Queue) Flush() error { return q.save(false) }

func (q *Queue) save(isLast bool) (err error) {
	d := &q.disk
	d.mu.Lock()
	defer d.mu.Unlock()

	next, isDirty := q.takeState()
	switch {
	case q.cfg.File == "":
	case isLast || d.stored == nil || d.appended > maxAppended:
		err = q.rewriteFiles(next)
	case !isDirty:
		return nil
	default:
		err = q.appendChange(d.stored.findChange(next))
	}

	d.stored = nil
	if err == nil {
		d.stored = &next
	}
	return err
}

// takeState returns a copy of the state, and whether it has changed in a way that must be stored.
func (q *Queue) takeState() (s state, isDirty bool) {
	q.mu.Lock()
	defer q.mu.Unlock()

	q.updateOrigin()
	isDirty = q.isDirty
	q.isDirty = false
	return q.data.clone(), isDirty
}

func (q *Queue) appendChange(c change) error {
	line, err := json.Marshal(c)
	if err != nil {
		return err
	}

	f, err := os.OpenFile(q.cfg.File, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	n, err := f.Write(append(line, '\n'))
	q.disk.appended += n
	return errors.Join(err, f.Sync(), f.Close())
}

func (q *Queue) rewriteFiles(s state) error {
	d := &q.disk
	export, exportErr := json.Marshal(exportState(s, q.cfg))
	head, headErr := json.Marshal(header{Format: fileFormat, Exports: []cluster.Digest{d.export, cluster.DigestOf(export)}})
	whole, err := json.Marshal(s)
	if err = errors.Join(exportErr, headErr, err); err != nil {
		return err
	}

	newline := []byte("\n")
	if err := atomicfile.Write(q.cfg.File, slices.Concat(head, newline, whole, newline), atomicfile.Durable(0o600)); err != nil {
		return err
	}
	d.appended = 0

	if err := atomicfile.Write(q.cfg.RollbackFile, export, atomicfile.Durable(0o600)); err != nil {
		return err
	}
	d.export = cluster.DigestOf(export)

	if d.hasKept {
		err = atomicfile.Remove(q.cfg.KeptFile)
		d.hasKept = err != nil
	}
	return err
}
