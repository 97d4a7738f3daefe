package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"rolekey/cluster"
	"rolekey/internal/paths"
	"rolekey/internal/slack"
)

// This file connects commands to the unix socket of noded or masterd, and detects a frozen daemon. The
// kernel accepts connections even for a frozen process, so this code sends the daemon liveness
// probes. A call may take arbitrarily long as long as the daemon answers the probes.

const (
	// probeTimeout is the timeout for a daemon's reply to a liveness probe.
	probeTimeout = 10 * time.Second

	// waitSteps is the number of short waits into which probeTimeout is split. With a single long wait,
	// suspending the command or the machine could use up the whole timeout, and the daemon would seem
	// frozen. With the split, a suspension uses up only one short wait.
	waitSteps = 10

	// probeRequest is the liveness probe. The net/http server answers it without calling a handler, so
	// it works with every release of the daemons and waits for none of their locks.
	probeRequest = "OPTIONS * HTTP/1.0\r\n\r\n"
)

// frozenPaths is the set of socket paths whose last liveness probe timed out. Further probes of these
// sockets use a shorter timeout, so that a command that makes several calls waits the full time only
// once.
var frozenPaths sync.Map

// FrozenError says that a daemon holds its socket open, but does not answer.
type FrozenError struct {
	Daemon string
	Sent   bool // the daemon may have received the request
}

// Error implements error.
func (e *FrozenError) Error() string {
	outcome := "this request was not sent"
	if e.Sent {
		outcome = "the request may have been carried out, or may still be"
	}
	return fmt.Sprintf("%s on this machine has given no sign of life for %s; %s", e.Daemon, probeTimeout, outcome)
}

// Explain converts e to a cluster.Error with CodeUnavailable and a hint to restart the daemon.
func (e *FrozenError) Explain() *cluster.Error {
	return cluster.Errorf(cluster.CodeUnavailable, "%v", e).WithHint("if it stays frozen: systemctl restart rolekey-%s", e.Daemon)
}

// DialDaemon connects to the daemon's socket at path. If the daemon is frozen, Dial or a later Read fails
// with a *FrozenError. The caller must not set a read deadline on the connection.
func DialDaemon(ctx context.Context, path string) (net.Conn, error) {
	return socket{path, slack.Add(probeTimeout)}.dial(ctx)
}

type socket struct {
	path  string
	limit time.Duration
}

func (s socket) dial(ctx context.Context) (net.Conn, error) {
	if s.isFrozen(ctx) {
		return nil, s.makeError(false)
	}
	conn, err := paths.DialUnix(ctx, s.path)
	if err != nil {
		return nil, err
	}
	return &daemonConn{conn, s}, nil
}

func (s socket) makeError(sent bool) error {
	return &FrozenError{strings.TrimSuffix(filepath.Base(s.path), ".sock"), sent}
}

// isFrozen sends a liveness probe on a separate connection and reports whether it timed out. For any
// other failure it returns false, leaving the actual call to report the error.
func (s socket) isFrozen(ctx context.Context) bool {
	conn, err := paths.DialUnix(ctx, s.path)
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }()

	if _, err := io.WriteString(conn, probeRequest); err != nil {
		return false
	}

	steps := waitSteps
	if _, ok := frozenPaths.LoadAndDelete(s.path); ok {
		steps = 1
	}
	for range steps {
		if _, err := readWithin(conn, make([]byte, 1), s.limit/waitSteps); !errors.Is(err, os.ErrDeadlineExceeded) || ctx.Err() != nil {
			return false
		}
	}

	frozenPaths.Store(s.path, true)
	return true
}

func readWithin(conn net.Conn, p []byte, limit time.Duration) (int, error) {
	if err := conn.SetReadDeadline(time.Now().Add(limit)); err != nil {
		return 0, err
	}
	return conn.Read(p)
}

// daemonConn is a connection to a daemon that sends a liveness probe whenever a Read has received
// nothing for a while.
type daemonConn struct {
	net.Conn
	socket socket
}

// Read implements net.Conn.
func (c *daemonConn) Read(p []byte) (int, error) {
	for {
		if n, err := readWithin(c.Conn, p, c.socket.limit/2); !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}
		if c.socket.isFrozen(context.Background()) {
			return 0, c.socket.makeError(true)
		}
	}
}

// PeerUID returns the user ID of the daemon's process, so that rpc.LocalClient can verify it.
func (c *daemonConn) PeerUID() (uint32, error) { return paths.PeerUID(c.Conn) }
