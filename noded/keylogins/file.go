package keylogins

import (
	"context"
	"encoding/json"
	"net/netip"
	"time"

	"go.uber.org/zap"

	"rolekey/internal/atomicfile"
	"rolekey/internal/report/remaining"
	"rolekey/internal/task"
	"rolekey/rpc"
)

const (
	fileFormat = 1

	savePause  = time.Second      // the shortest time between two writes of the file
	retryPause = 25 * time.Second // the delay after a failed write

	// journalDelay is the longest time that the journal is assumed to need for delivering an entry.
	journalDelay = time.Minute
)

// document is the JSON structure of the queue's file. The logins outlast a reboot. The other fields are
// valid only during the boot with the ID Boot.
type document struct {
	Format   int            `json:"format"`
	Boot     string         `json:"boot"`
	Read     progress       `json:"read"`
	Origin   time.Time      `json:"origin,omitzero"` // see Config.Origin
	Enforced []enforcement  `json:"enforced,omitempty"`
	Logins   []rpc.KeyLogin `json:"logins,omitempty"`
}

// Open returns the queue that an earlier run of noded has stored. If there is none, the queue ignores
// the journal's entries from before the time start. The caller must start Run.
func Open(cfg Config, start time.Duration) *Queue {
	var stored document
	found, err := atomicfile.ReadFormat(cfg.File, fileFormat, &stored)
	if err != nil {
		// Keep a login without a key in place of the lost ones, so that the master reports them as not
		// checked.
		cfg.Log.Error("cannot read the logins that the master has not examined yet", zap.Error(err))
		stored = document{Logins: []rpc.KeyLogin{{Position: remaining.Position{Boot: cfg.Boot, At: start}, Time: time.Now().UTC()}}}
	}

	if stored.Boot != cfg.Boot {
		stored = document{Format: fileFormat, Boot: cfg.Boot, Logins: stored.Logins}
	}
	if !found || err != nil {
		stored.Read.At = start
	}

	return &Queue{
		cfg:      cfg,
		started:  cfg.Now(),
		origin:   stored.Origin,
		modified: make(chan struct{}, 1),
		data:     stored,
		open:     map[netip.AddrPort]time.Duration{},
		clients:  map[remaining.Position]netip.AddrPort{},
	}
}

// Run stores the queue whenever its logins have changed, and once more when ctx is done. No other method
// waits for the disk.
func (q *Queue) Run(ctx context.Context) error {
	for isFailing := false; ; {
		select {
		case <-q.modified:
		case <-ctx.Done():
		}

		isLast := ctx.Err() != nil
		err := q.save()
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

func (q *Queue) save() error {
	text, err := q.encode()
	if err != nil || q.cfg.File == "" {
		return err
	}
	return atomicfile.Write(q.cfg.File, text, atomicfile.Durable(0o600))
}

func (q *Queue) encode() ([]byte, error) {
	q.mu.Lock()
	defer q.mu.Unlock()

	q.updateOrigin()
	data := q.data

	// If nobody has logged in for a long time, spare the next run of noded from reading the journal of
	// that whole time.
	if recent := q.cfg.Now() - journalDelay; !q.isBehind() && data.Read.At < recent {
		data.Read = progress{At: recent, Time: time.Now().Add(-journalDelay).UTC()}
	}
	return json.Marshal(data)
}
