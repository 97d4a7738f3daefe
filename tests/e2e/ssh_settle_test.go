package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"rolekey/internal/task"
	"rolekey/rpc"
	"rolekey/tests/harness/lab"
)

// askSettled asks a node what the master asks before it removes an old SSH key.
func (w *world) askSettled(ctx context.Context, n lab.Node, req rpc.SSHSettleRequest) (bool, error) {
	master := w.rob(w.FindMaster())
	a, err := master.Caller(master.Candidate).Call(ctx, w.Noded(n), rpc.MethodSSHSettle.Verb, rpc.MethodSSHSettle.Path, nil, req)
	if err != nil {
		return false, err
	}
	if !a.OK() {
		return false, fmt.Errorf("%s answered %s", n.Name, a)
	}
	var reply rpc.SSHSettleReply
	err = json.Unmarshal(a.Body, &reply)
	return reply.Settled, err
}

// awaitSettled waits until a node reports once that the logins to it are decided, or, with
// clients, that its own have connected.
func (w *world) awaitSettled(n lab.Node, clients bool) {
	w.T.Helper()
	w.WaitUntil(n.Name+" reports no login under way", func(ctx context.Context) error {
		settled, err := w.askSettled(ctx, n, rpc.SSHSettleRequest{Clients: clients, WaitMS: rpc.MaxSettleWait.Milliseconds()})
		if err == nil && !settled {
			err = errors.New("it still waits")
		}
		return err
	})
}

func dialSSHD(ctx context.Context, from, to lab.Node) (net.Conn, error) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from.Address)}}
	return dialer.DialContext(ctx, "tcp", net.JoinHostPort(to.Address, fmt.Sprint(to.SSHPort)))
}

// halfOpen connects to a node's sshd from another one, and says nothing.
func (w *world) halfOpen(from, to lab.Node) net.Conn {
	w.T.Helper()
	conn, err := dialSSHD(w.Ctx, from, to)
	w.Check(err)
	w.T.Cleanup(func() { conn.Close() })
	return conn
}

// keepUndecided replaces a half-open connection again and again, so that each login ends but
// one is always undecided. It does so once a second, because sshd blocks a faster client.
func (w *world) keepUndecided(conn net.Conn, from, to lab.Node) (stop func()) {
	ctx, cancel := context.WithCancel(w.Ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for task.Pause(ctx, time.Second, nil) == nil {
			if next, err := dialSSHD(ctx, from, to); err == nil {
				conn.Close()
				conn = next
			}
		}
		conn.Close()
	})
	stop = func() { cancel(); running.Wait() }
	w.T.Cleanup(stop)
	return stop
}
