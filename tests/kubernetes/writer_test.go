package kubernetes

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"rolekey/tests/harness/machines"
)

const (
	etcdctl     = ". ./etcdctl.env && etcdctl "
	writePrefix = "/writer/"
	writePace   = 200 * time.Millisecond
)

// writer puts one key after the other into etcd. Each write is a process of its own, so each reads
// the grant's files and makes new connections.
type writer struct {
	stop func()

	mu       sync.Mutex
	written  []string // the keys that etcd has acknowledged
	failures []string
	last     time.Time
	pause    time.Duration // the longest between two acknowledgements
}

func startWriter(t *testing.T, m *machines.Machine) *writer {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	w := &writer{last: time.Now(), stop: func() { cancel(); running.Wait() }}
	running.Go(func() {
		tick := time.NewTicker(writePace)
		defer tick.Stop()
		for n := 0; ctx.Err() == nil; n++ {
			w.writeKey(context.WithoutCancel(ctx), m, fmt.Sprint(writePrefix, n))
			<-tick.C
		}
	})
	t.Cleanup(w.stop)
	return w
}

func (w *writer) writeKey(ctx context.Context, m *machines.Machine, key string) {
	r, err := m.Run(ctx, etcdctl+"put "+key+" written")
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil || r.Code != 0 {
		if err != nil {
			r.Stderr = err.Error()
		}
		lines := strings.Split(strings.TrimSpace(r.Stderr), "\n")
		w.failures = append(w.failures, fmt.Sprintf("%s %s: %s", time.Now().Format(time.StampMilli), key, lines[len(lines)-1]))
		return
	}
	w.written, w.pause, w.last = append(w.written, key), max(w.pause, time.Since(w.last)), time.Now()
}

func (w *writer) countWritten() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.written)
}

// awaitWrite waits until a write that has not begun yet is acknowledged.
func (w *writer) awaitWrite(t *testing.T) {
	t.Helper()
	before := w.countWritten()
	awaitCondition(t, func() string {
		if w.countWritten() < before+2 {
			return "etcd acknowledges no write"
		}
		return ""
	})
}

// wantWritesKept ends the writer, and looks for each acknowledged key on each member. A write may
// fail while the members elect a leader, or on a busy machine, so failures are only logged.
func (w *world) wantWritesKept(t *testing.T, client *writer) {
	client.stop()
	logFigure(t, "writes: %d acknowledged, %d failed, longest pause %.1f s", len(client.written), len(client.failures), client.pause.Seconds())
	for _, failure := range client.failures {
		logFigure(t, "failed write: %s", failure)
	}
	for _, name := range members {
		keys := "\n" + w.at["node1"].Await(t, ". ./etcdctl.env && ETCDCTL_ENDPOINTS=https://"+locateMember(name).address+" etcdctl get --keys-only --prefix "+writePrefix)
		for _, key := range client.written {
			if !strings.Contains(keys, "\n"+key+"\n") {
				t.Fatalf("%s has lost %s", name, key)
			}
		}
	}
}
