package client

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"

	"rolekey/internal/task"
)

// ssh has a single timeout for a silent server, which also limits the wait for a second factor. So
// --via turns it off, and detects a dead connection by heartbeats that the relay writes to its standard
// error.
const (
	heartbeat         = 0 // the byte that is written
	heartbeatInterval = 5 * time.Second

	// maxMissed is the number of silent intervals after which a connection counts as dead.
	maxMissed = 3
	// maxMissedWithoutHeartbeats replaces maxMissed if no heartbeat has ever arrived, as when the login's
	// shell discards standard error. It allows for the slowest answer of masterd.
	maxMissedWithoutHeartbeats = 24
)

var errNodeSilent = errors.New("the node has stopped answering")

// sendHeartbeats writes a heartbeat to out at once and after every heartbeatInterval, until ctx is done
// or a write fails.
func sendHeartbeats(ctx context.Context, out io.Writer) {
	for {
		if _, err := out.Write([]byte{heartbeat}); err != nil || task.Pause(ctx, heartbeatInterval, nil) != nil {
			return
		}
	}
}

// heartbeatCounter is a reader of ssh's standard error that counts and removes the heartbeats.
type heartbeatCounter struct {
	stderr io.Reader
	count  *atomic.Int64
}

// Read implements io.Reader.
func (c heartbeatCounter) Read(p []byte) (int, error) {
	for {
		n, err := c.stderr.Read(p)
		text := bytes.ReplaceAll(p[:n], []byte{heartbeat}, nil)
		c.count.Add(int64(n - len(text)))
		if len(text) > 0 || n == 0 || err != nil {
			return copy(p, text), err
		}
	}
}

// watchedConn is a connection to a relay whose Read fails once the relay has become silent.
type watchedConn struct {
	net.Conn
	heartbeats *atomic.Int64 // the number of heartbeats received
}

// Read implements net.Conn. It counts intervals instead of measuring the time, so that a command that
// was suspended does not lose its connection.
func (c watchedConn) Read(p []byte) (int, error) {
	for missed := 0; ; {
		before := c.heartbeats.Load()
		_ = c.SetReadDeadline(time.Now().Add(heartbeatInterval)) // fails only if Read does, too
		n, err := c.Conn.Read(p)
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}

		missed++
		if c.heartbeats.Load() != before {
			missed = 0
		}

		limit := maxMissed
		if before == 0 {
			limit = maxMissedWithoutHeartbeats
		}
		if missed >= limit {
			return 0, errNodeSilent
		}
	}
}
