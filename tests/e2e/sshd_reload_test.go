package e2e

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
)

// reloadSSHD has a node's sshd reload its configuration, and waits for that. While it reloads, it
// refuses connections, ignores a further SIGHUP, and may read a file that is being written.
func (w *world) reloadSSHD(n lab.Node) {
	w.T.Helper()
	from := kit.LogEnd(n, lab.SSHD)
	w.Check(w.Signal(w.Ctx, n.Name, lab.SSHD, syscall.SIGHUP))
	w.WaitUntil("sshd of "+n.Name+" has reloaded", func(context.Context) error {
		said, err := kit.LogSays(n, lab.SSHD, from, "Server listening on")
		if err == nil && said == 0 {
			err = errors.New("it does not listen again")
		}
		return err
	})
	w.awaitGreeting(n, n.SSHPort)
}

// awaitGreeting waits until an sshd answers at a port of a node.
func (w *world) awaitGreeting(n lab.Node, port int) {
	w.T.Helper()
	address := net.JoinHostPort(n.Address, fmt.Sprint(port))
	w.WaitUntil("sshd answers at "+address, func(ctx context.Context) error {
		conn, err := n.Dial(ctx, new(net.Dialer), address)
		if err != nil {
			return err
		}
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { conn.Close() })()
		_, err = bufio.NewReader(conn).ReadString('\n')
		return err
	})
}
