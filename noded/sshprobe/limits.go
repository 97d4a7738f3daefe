package sshprobe

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"rolekey/internal/finding/fault"
	"rolekey/internal/finding/textform"
	"rolekey/internal/slack"
	"rolekey/rpc"
)

// callTime limits the wait for the first bytes of an sshd, so that a dead node costs little. It
// also limits a whole attempt that its caller repeats.
const callTime = 5 * time.Second

// errSlow ends a login that has used up its time.
var errSlow error = fault.Fault{Code: fault.TooSlow, Text: textform.LoginTooSlow}

// errBlocked says that sshd closed the connection before the handshake, on purpose.
var errBlocked error = fault.Fault{Code: fault.Blocked, Text: textform.LoginBlocked + " temporarily (PerSourcePenalties or MaxStartups)"}

// blockNotices are what sshd then sends instead of its version, from OpenSSH 9.8 on and before.
var blockNotices = []string{"Not allowed at this time", "Exceeded MaxStartups"}

// maxGreeting is how many of the server's first bytes are compared with blockNotices.
const maxGreeting = 32

// limitLogin returns the context for a login. On a busy machine, sshd, PAM, an
// AuthorizedKeysCommand and root's shell together take many seconds.
func limitLogin(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, rpc.MaxSSHProbeTime, errSlow)
}

// connection is a connection whose deadline ends with the first bytes of the server.
type connection struct {
	net.Conn
	answered atomic.Bool
	blocked  atomic.Bool
	greeting []byte // only Read uses it
}

// openConnection connects to an sshd, which has callTime to answer.
func openConnection(ctx context.Context, dial dialer, to netip.AddrPort) (*connection, error) {
	end := time.Now().Add(slack.Add(callTime))
	ctx, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	raw, err := dial(ctx, to)
	if err != nil {
		return nil, err
	}
	if err := raw.SetDeadline(end); err != nil {
		return nil, errors.Join(err, raw.Close())
	}
	return &connection{Conn: raw}, nil
}

// Read implements io.Reader.
func (c *connection) Read(p []byte) (int, error) {
	acknowledgeReceived(c.Conn)
	n, err := c.Conn.Read(p)
	if room := maxGreeting - len(c.greeting); room > 0 {
		c.greeting = append(c.greeting, p[:min(n, room)]...)
		c.blocked.Store(slices.ContainsFunc(blockNotices, func(notice string) bool { return strings.HasPrefix(string(c.greeting), notice) }))
	}
	if n > 0 && err == nil && !c.answered.Swap(true) {
		err = c.SetDeadline(time.Time{})
	}
	return n, err
}

// explainFailure replaces the error of a step if sshd blocks this client, or if this side has closed
// the connection. The library reports both only as a lost connection.
func (c *connection) explainFailure(ctx context.Context, step string, err error) error {
	switch cause := context.Cause(ctx); {
	case err != nil && c.blocked.Load():
		return errBlocked
	case err == nil || cause == nil:
		return err
	case errors.Is(cause, errSlow) && c.answered.Load():
		return fmt.Errorf("%w: %s had not finished after %s", errSlow, step, rpc.MaxSSHProbeTime)
	default:
		return fmt.Errorf("gave up during %s: %w", step, cause)
	}
}
