package audit

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/task"
)

// Limits of the queue of unwritten lines, and of the goroutine that writes them.
const (
	maxQueue     = 1 << 20         // queue size in bytes; a line that does not fit is dropped and counted as lost
	retryPause   = 2 * time.Second // delay before retrying a failed write
	syncPause    = time.Second     // the longest time before a written line is synced to disk
	flushTimeout = 2 * time.Second // how long Run waits at shutdown for the queue to be written
	stallTime    = time.Minute     // how long a line may wait without an error before the log counts as failing
)

// Config configures a log.
type Config struct {
	Path   string           // path of the log file; if empty, nothing is written
	Daemon string           // "noded" or "masterd"
	Now    func() time.Time // clock for timestamps; nil means time.Now
	Log    *zap.Logger      // receives errors about the log file; nil discards them

	open func(path string) (file, error) // opens the log file; nil means openFile
}

// Log is an audit log. Create it with New, and call Run to write the queued events to the file.
type Log struct {
	*queue
	node    func() string
	version func() cluster.Version
}

// queue buffers encoded lines until they are written. It is shared by a Log and all Logs derived from
// it by With.
type queue struct {
	cfg  Config
	lost atomic.Int64 // total number of lines dropped because the queue was full

	mu             sync.Mutex
	shares         rateLimits
	lines          [][]byte
	bytes          int   // size of all unwritten lines, including those that the writer has taken
	unreportedLost int64 // number of lost lines not yet reported in the log file
	reopen         bool
	flushes        []chan error // the calls of Flush that wait for the writer's next round
	progressed     time.Time    // when a line was last written, or was queued while no other waited
	failed         time.Time    // the first error since the last success; zero while the log works

	wake     chan struct{} // wakes the writer
	hurry    chan struct{} // ends the writer's pause after an error
	replaced chan struct{} // see Log.WatchReplacements
	drained  task.Bell     // rings when the writer has written all lines
}

// New returns a log. Until Run is called, lines wait in the queue.
func New(cfg Config) *Log {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Log == nil {
		cfg.Log = zap.NewNop()
	}
	if cfg.open == nil {
		cfg.open = openFile
	}

	return &Log{
		queue: &queue{
			cfg:      cfg,
			shares:   newRateLimits(),
			wake:     make(chan struct{}, 1),
			hurry:    make(chan struct{}, 1),
			replaced: make(chan struct{}, 1),
		},
		node:    func() string { return "" },
		version: func() cluster.Version { return cluster.Version{} },
	}
}

// With returns a log to the same file that adds the node's name and the version of its
// map to each line. Write calls both functions, so they must not block.
func (l *Log) With(node func() string, version func() cluster.Version) *Log {
	if l == nil {
		return nil
	}
	return &Log{l.queue, node, version}
}

// Write queues an event. It does not wait for the disk.
func (l *Log) Write(e Event) {
	if l == nil || l.cfg.Path == "" {
		return
	}
	limited := e.limited()
	if limited && !l.admit(&e) {
		return
	}
	if e.Version.IsZero() {
		e.Version = l.version()
	}
	l.push(l.encode(l.node(), e))
}

// admit reports whether e, an event that remote peers can trigger at will, may be queued. Such events
// are rate-limited and may fill only part of the queue, so that there is always room for important
// events.
func (q *queue) admit(e *Event) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	first := q.shares.left == 0
	if q.bytes > maxLimitedQueue {
		q.shares.leave(1 + e.Count)
	} else if q.shares.take(e, q.cfg.Now()) {
		return true
	}
	if first {
		task.Poke(q.wake) // wake the writer, so that it schedules a report of the omitted lines
	}
	return false
}

func (q *queue) encode(node string, e Event) []byte {
	w := Line{Time: e.Time, Daemon: q.cfg.Daemon}
	if w.Time.IsZero() {
		w.Time = q.cfg.Now()
	}
	w.Time = w.Time.UTC().Round(0)
	w.Node = w.clip(node)
	w.fillFrom(e)
	return w.encode()
}

func (q *queue) push(b []byte) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.bytes+len(b) > maxQueue {
		q.unreportedLost++
		q.lost.Add(1)
		return
	}
	if q.bytes == 0 {
		q.progressed = time.Now()
	}
	q.lines = append(q.lines, b)
	q.bytes += len(b)
	task.Poke(q.wake)
}

// Lost returns the number of lost lines since New.
func (l *Log) Lost() int64 {
	if l == nil {
		return 0
	}
	return l.lost.Load()
}

// Reopen opens the file again at once, in case it was renamed.
func (l *Log) Reopen() {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reopen = true
	task.Poke(l.wake)
	task.Poke(l.hurry)
}

// Start runs the log in the background, and returns a function that stops the log. Call that function
// after all writers have finished. The daemon's start and stop are logged as events, with the
// parameter software as the daemon's version.
func (l *Log) Start(ctx context.Context, software string) (stop func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	ended := make(chan error, 1)
	go func() { ended <- l.Run(ctx) }()
	l.Write(Event{Act: DaemonStarted, Op: software})
	return func() {
		l.Write(Event{Act: DaemonStopped, Op: software})
		cancel()

		err := <-ended
		if err != nil || !l.FindFailure().IsZero() {
			l.cfg.Log.Error("the last lines of the audit log are lost, because it could not be written", zap.Error(err))
		}
	}
}

// Run writes queued events to the file until ctx is done, and then flushes the queue. If the disk
// hangs, it gives up after flushTimeout and returns an error.
func (l *Log) Run(ctx context.Context) error {
	w := &writer{queue: l.queue, node: l.node, end: make(chan struct{})}
	done := make(chan struct{})
	go func() { defer close(done); w.run() }()

	<-ctx.Done()
	close(w.end)

	limit := time.NewTimer(flushTimeout)
	defer limit.Stop()
	select {
	case <-done:
		return nil
	case <-limit.C:
		// Abandon the writer goroutine. It is blocked in the kernel and cannot be interrupted.
		return errors.New("write audit log: the disk does not answer")
	}
}
