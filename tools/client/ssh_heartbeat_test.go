package client

import (
	"context"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestSilentNodeIsNoticed(t *testing.T) {
	for _, c := range []struct {
		name        string
		beats, want time.Duration
	}{
		{"heartbeats for an hour", time.Hour + time.Second, time.Hour + 20*time.Second},
		{"a relay without heartbeats", 0, 2 * time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			var count atomic.Int64
			began := time.Now()
			if c.beats > 0 {
				ctx, cancel := context.WithTimeout(t.Context(), c.beats)
				defer cancel()
				go sendHeartbeats(ctx, writerFunc(func([]byte) { count.Add(1) }))
				time.Sleep(time.Second)
				began = time.Now()
			}

			ours, _ := net.Pipe()
			_, err := watchedConn{ours, &count}.Read(make([]byte, 1))
			if got := time.Since(began); err != errNodeSilent || got > c.want || got < c.want-heartbeatInterval {
				t.Errorf("%s: got %v after %s, want the end after %s", c.name, err, got, c.want)
			}
		})
	}
}

func TestHeartbeatsAreNoText(t *testing.T) {
	var count atomic.Int64
	text, err := io.ReadAll(heartbeatCounter{io.MultiReader(strings.NewReader("\x00"), strings.NewReader("a\x00b")), &count})
	if string(text) != "ab" || err != nil || count.Load() != 2 {
		t.Errorf("got %q, %v and %d heartbeats, want ab and 2", text, err, count.Load())
	}
}
