package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/internal/paths"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// TestG7KillAtEveryFsync ends daemons at their Nth attempt to make something
// durable, while a node is promoted.
func TestG7KillAtEveryFsync(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	for _, victim := range []struct {
		daemon string
		node   func() string
		calls  string
	}{
		{lab.Noded, func() string { return "node4.example" }, "fsync"},
		{lab.Masterd, func() string { return "node4.example" }, "fsync"},
		{lab.Masterd, w.FindMaster, "fdatasync"},
		{lab.Noded, w.FindMaster, "fsync"},
	} {
		for n := 1; n <= 4; n++ {
			name := victim.node()
			pid := w.FindNode(name).PIDs.Get(victim.daemon)
			w.noteFault()
			i := kit.Inject(t, pid, fmt.Sprintf("%s:signal=KILL:when=%d", victim.calls, n))
			r := w.attended("gnt-node", "modify", "-C", "yes", "node4")
			i.End()
			w.revive(w.FindNode(name), victim.daemon)
			killed := w.FindNode(name).PIDs.Get(victim.daemon) != pid
			t.Logf("%s of %s at %s number %d: killed %v, exit code %d", victim.daemon, name, victim.calls, n, killed, r.Code)
			w.WaitUntilIdle()
			w.admin(0, "gnt-node", "modify", "-C", "yes", "node4")
			w.admin(0, "gnt-node", "modify", "-C", "no", "node4")
			if !killed {
				break // it makes no more than that durable
			}
		}
	}
	w.WaitUntilIdle()
	w.VerifyCluster()
	w.WaitUntil("node4 has destroyed its keys", func(context.Context) error { return left(w.FindNode("node4")) })
}

// attended runs a command on the master. Until it ends, daemons that end are started again,
// as systemd does.
func (w *world) attended(args ...string) (r kit.Run) {
	w.T.Helper()
	done := make(chan error, 1)
	go func() {
		name, _, err := w.AwaitMaster(w.Ctx, limit, "") // its own work may have ended the master already
		if err == nil {
			r, err = w.Sh(w.Ctx, name, args...)
		}
		done <- err
	}()
	w.WaitUntil("the command has ended", func(context.Context) error {
		select {
		case err := <-done:
			w.Check(err)
			return nil
		default:
			w.startAll()
			return errors.New("it runs")
		}
	})
	return r
}

// revive starts daemons until one of them answers. A daemon that was killed a moment ago still counts
// as running, and is not started.
func (w *world) revive(n lab.Node, daemon string) {
	w.T.Helper()
	at := paths.Layout{Root: n.Root}
	socket := map[string]string{lab.Noded: at.NodedSock(), lab.Masterd: at.MasterdSock()}[daemon]
	local := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return paths.DialUnix(ctx, socket)
	}}
	w.WaitUntil(daemon+" of "+n.Name+" answers", func(ctx context.Context) error {
		w.startAll()
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+daemon+"/", nil)
		w.Check(err)
		resp, err := local.RoundTrip(r)
		if err != nil {
			return err
		}
		return resp.Body.Close()
	})
}

// TestG7FullDisk: a node whose disk is full enforces a demotion all the same,
// because enforcing comes before persisting.
func TestG7FullDisk(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	w.admin(0, "gnt-node", "modify", "-C", "yes", "node4")
	w.WaitUntilIdle()
	l, node5 := w.rob("node4"), w.FindNode("node5")
	w.Check(w.served(w.Ctx, l.Caller(l.Candidate), node5))
	i := kit.Inject(t, node5.PIDs.Noded, "fsync,fdatasync,rename,renameat,renameat2:error=ENOSPC")
	r, err := w.tryAdmin("gnt-node", "modify", "-C", "no", "node4")
	w.Check(err)
	w.Check(r.Want(3))
	a, err := l.Caller(l.Candidate).Call(w.Ctx, w.Noded(node5), http.MethodGet, "/v1/state", nil, nil)
	if err != nil || a.Code != "not_in_map" {
		t.Errorf("node5 with a full disk answers the demoted node: %s, %v", a, err)
	}
	key := filepath.Join(t.TempDir(), "stolen")
	w.Check(os.WriteFile(key, l.SSHKey, 0o600))
	login := w.LoginWith(w.Ctx, key, w.FindNode("node4"), node5)
	if login == nil && (r.Code == 0 || !strings.Contains(r.Stderr, "node5")) {
		t.Errorf("the demoted node's SSH key opens node5, and the command with exit code %d does not say so: %s", r.Code, r.Stderr)
	}
	i.End()
	if i.Hits(t) == 0 {
		t.Error("the disk was never full")
	}
	w.WaitUntilIdle()
	w.WaitUntil("the SSH key is refused", func(context.Context) error {
		return kit.Denied(w.LoginWith(w.Ctx, key, w.FindNode("node4"), node5))
	})
	w.VerifyCluster()
}
