// Package daemonsocket connects commands to the socket of noded or masterd. The kernel accepts
// connections for a frozen process, too, so the package asks the daemon for signs of life. A call may
// take any time while the daemon gives them.
package daemonsocket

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

const (
	// lifeLimit is how long a daemon may take for a sign of life.
	lifeLimit = 10 * time.Second
	// waitSteps divides that wait, so that a pause of the command or the machine uses up only one step.
	waitSteps = 10
	// lifeRequest is answered by net/http itself, in every release, and waits for no lock.
	lifeRequest = "OPTIONS * HTTP/1.0\r\n\r\n"
)

// frozenPaths has the sockets that gave no sign of life when last asked, so that a command with
// several calls waits in full only once.
var frozenPaths sync.Map

// FrozenError says that a daemon holds its socket open, but does not answer.
type FrozenError struct {
	Daemon string
	Sent   bool // it may have got the request
}

// Error implements error.
func (e *FrozenError) Error() string {
	outcome := "this request was not sent"
	if e.Sent {
		outcome = "the request may have been carried out, or may still be"
	}
	return fmt.Sprintf("%s on this machine has given no sign of life for %s; %s", e.Daemon, lifeLimit, outcome)
}

// Explain returns the error with a code and a remedy.
func (e *FrozenError) Explain() *cluster.Error {
	return cluster.Errorf(cluster.CodeUnavailable, "%v", e).WithHint("if it stays frozen: systemctl restart rolekey-%s", e.Daemon)
}

// Dial connects to a daemon. If that is frozen, Dial or a later Read fails with a *FrozenError.
// The caller must set no read deadline.
func Dial(ctx context.Context, path string) (net.Conn, error) {
	return socket{path, slack.Add(lifeLimit)}.dial(ctx)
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
	return &watchedConn{conn, s}, nil
}

func (s socket) makeError(sent bool) error {
	return &FrozenError{strings.TrimSuffix(filepath.Base(s.path), ".sock"), sent}
}

// isFrozen asks for a sign of life on a connection of its own. Any failure but silence is left to
// the call itself.
func (s socket) isFrozen(ctx context.Context) bool {
	conn, err := paths.DialUnix(ctx, s.path)
	if err != nil {
		return false
	}
	defer func() { _ = conn.Close() }()
	if _, err := io.WriteString(conn, lifeRequest); err != nil {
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

// watchedConn asks for a sign of life whenever it has been silent for a while.
type watchedConn struct {
	net.Conn
	socket socket
}

// Read implements net.Conn.
func (c *watchedConn) Read(p []byte) (int, error) {
	for {
		if n, err := readWithin(c.Conn, p, c.socket.limit/2); !errors.Is(err, os.ErrDeadlineExceeded) {
			return n, err
		}
		if c.socket.isFrozen(context.Background()) {
			return 0, c.socket.makeError(true)
		}
	}
}

// PeerUID lets rpc.LocalClient check the daemon's user.
func (c *watchedConn) PeerUID() (uint32, error) { return paths.PeerUID(c.Conn) }
