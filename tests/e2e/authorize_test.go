package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"
	"golang.org/x/sync/errgroup"

	"rolekey/internal/paths"
	"rolekey/sshkeys"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// asking is the large cluster with ssh_authorize=command for one test.
type asking struct {
	*world
	master string
	own    string // the administrator's private key, authorized on node5 by his own line
}

// asks makes sshd on all nodes ask noded for keys. After the test it restores the old
// setting. The sshd of the nodes named in unable cannot do that.
func asks(t *testing.T, unable ...string) *asking {
	w := rested(t)
	if err := sshkeys.CheckProgram(program(w)); err != nil {
		t.Skip("SKIP: sshd would run noded only where it is root's, as on a real node:", err)
	}
	a := &asking{world: w, master: w.FindMaster(), own: filepath.Join(t.TempDir(), "own")}
	w.Check(kit.NewSSHKey(a.own))
	text, err := os.ReadFile(a.own)
	w.Check(err)
	key, err := ssh.ParsePrivateKey(text)
	w.Check(err)
	w.allow(w.FindNode("node5"), string(ssh.MarshalAuthorizedKey(key.PublicKey())))
	t.Cleanup(func() {
		w.startAll()
		w.WaitUntilIdle()
		a.switchTo("file")
		for _, n := range w.ListNodes() {
			if a.blocks(n) == 0 || a.dropIn(n) {
				t.Errorf("%s does not follow authorized_keys again", n.Name)
			}
		}
		w.VerifyCluster()
	})
	a.switchTo("command", unable...)
	return a
}

// switchTo sets ssh_authorize. The exit code must be 3 if some nodes are unable to follow, and all
// others must have followed when the command returns.
func (a *asking) switchTo(way string, unable ...string) {
	a.T.Helper()
	code := 0
	if len(unable) > 0 {
		code = 3
	}
	a.admin(code, "gnt-cluster", "modify", "--ssh-authorize="+way)
	for _, n := range a.ListOthers(unable...) {
		if err := a.follows(n, way); err != nil {
			a.T.Errorf("%s does not follow %s: %v", n.Name, way, err)
		}
	}
}

// follows returns nil if the files of a node are as this ssh_authorize wants them.
func (a *asking) follows(n lab.Node, way string) error {
	if file := way == "file"; (a.blocks(n) > 0) != file || a.dropIn(n) == file {
		return fmt.Errorf("%d keys in authorized_keys, drop-in %v", a.blocks(n), a.dropIn(n))
	}
	return nil
}

// isReloading reports whether a login failed because sshd was reading its configuration.
func isReloading(err error) bool {
	return err != nil && slices.ContainsFunc([]string{"Connection refused", "Connection reset", "Connection closed"}, func(text string) bool {
		return strings.Contains(err.Error(), text)
	})
}

func program(w *world) string {
	st, err := w.State(w.Ctx)
	w.Check(err)
	return filepath.Join(st.Bin, "noded")
}

func (a *asking) blocks(n lab.Node) int {
	a.T.Helper()
	text, err := os.ReadFile(n.AuthorizedKeys())
	a.Check(err)
	return strings.Count(string(text), "rolekey:")
}

func (a *asking) dropIn(n lab.Node) bool {
	_, err := os.Stat(paths.Layout{Root: n.Root}.SSHDDropIn())
	return err == nil
}

// opens checks that one node can log in to another with its key.
func (a *asking) opens(from, to string) {
	a.T.Helper()
	if err := a.Login(a.Ctx, a.FindNode(from), a.FindNode(to)); err != nil {
		a.T.Errorf("ssh from %s to %s: %v", from, to, err)
	}
}

// shut checks that this login fails, while the administrator's own key works.
func (a *asking) shut(what, from string) {
	a.T.Helper()
	if err := kit.ShutOut(a.Login(a.Ctx, a.FindNode(from), a.FindNode("node5"))); err != nil {
		a.T.Errorf("%s: %v", what, err)
	}
	began := time.Now()
	if err := a.LoginWith(a.Ctx, a.own, a.FindNode(from), a.FindNode("node5")); err != nil {
		a.T.Errorf("%s: the administrator is locked out: %v", what, err)
	}
	a.T.Logf("%s: the administrator's own key opens within %v", what, time.Since(began).Round(time.Millisecond))
}

// TestG4CommandFollowsRoles: logins follow the map although no file changes.
func TestG4CommandFollowsRoles(t *testing.T) {
	suite.Require(t, suite.Slow)
	a := asks(t)
	for _, n := range a.ListNodes() {
		if a.blocks(n) != 0 || !a.dropIn(n) {
			t.Errorf("%s: %d keys in authorized_keys, drop-in %v", n.Name, a.blocks(n), a.dropIn(n))
		}
		if n.Name != a.master {
			a.opens(a.master, n.Name)
		}
	}
	a.VerifyCluster()
	a.admin(0, "gnt-node", "modify", "-C", "yes", "node4")
	a.opens("node4", "node5")
	stolen := filepath.Join(t.TempDir(), "id")
	text, err := os.ReadFile(paths.Layout{Root: a.FindNode("node4").Root}.SSHKey())
	a.Check(err)
	a.Check(os.WriteFile(stolen, text, 0o600))
	a.Check(a.LoginWith(a.Ctx, stolen, a.FindNode("node4"), a.FindNode("node5")))
	a.admin(0, "gnt-node", "modify", "-C", "no", "node4")
	for _, n := range a.ListOthers("node4") {
		if err := kit.ShutOut(a.LoginWith(a.Ctx, stolen, a.FindNode("node4"), n)); err != nil {
			t.Errorf("the key of a demoted node and %s: %v", n.Name, err)
		}
	}
}

// TestG4CommandFailsClosed: with a stale map or without noded, sshd refuses the cluster's
// keys. The administrator's own keys always work.
func TestG4CommandFailsClosed(t *testing.T) {
	suite.Require(t, suite.Slow)
	a := asks(t)
	a.opens(a.master, "node5")
	a.Check(a.Signal(a.Ctx, "node5", lab.Noded, syscall.SIGSTOP))
	a.shut("noded hangs", a.master)
	a.Check(a.Signal(a.Ctx, "node5", lab.Noded, syscall.SIGCONT))
	a.WaitUntil("noded answers again", func(ctx context.Context) error { return a.Login(ctx, a.FindNode(a.master), a.FindNode("node5")) })

	a.Check(a.Kill(a.Ctx, "node5", lab.Noded))
	a.shut("noded is dead", a.master)
	began := time.Now()
	login := make(chan error, 1)
	go func() { login <- a.Login(a.Ctx, a.FindNode(a.master), a.FindNode("node5")) }()
	a.Check(a.Start(a.Ctx, "node5"))
	started := time.Since(began)
	err := <-login
	t.Logf("noded was back after %v, and the login that began before ended after %v: %v", started.Round(time.Millisecond), time.Since(began).Round(time.Millisecond), err)
	took := a.WaitUntil("noded is back", func(ctx context.Context) error { return a.Login(ctx, a.FindNode(a.master), a.FindNode("node5")) })
	t.Logf("a login worked %v after that", took.Round(time.Millisecond))

	for _, n := range a.ListNodes() {
		a.Check(a.Kill(a.Ctx, n.Name, lab.Masterd))
	}
	a.WaitUntil("node5 is stale", readiness(a.FindNode("node5"), http.StatusServiceUnavailable, "stale"))
	a.shut("the map is stale", a.master)
	a.startAll()
	a.WaitUntilIdle()
	a.opens(a.master, "node5")
}

// TestCommandLeavesForeignSettings: the administrator's settings are not changed. The
// node continues with authorized_keys and reports that.
func TestCommandLeavesForeignSettings(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	if os.Getuid() != 0 {
		t.Skip("SKIP: sshd runs no command for another user than root")
	}
	foreign := filepath.Join(w.FindNode("node5").Root, "etc/ssh/sshd_config.d/90-foreign.conf")
	const text = "AuthorizedKeysCommand /bin/false\nAuthorizedKeysCommandUser root\n"
	w.Check(os.WriteFile(foreign, []byte(text), 0o644))
	t.Cleanup(func() { _ = os.Remove(foreign) })
	config := filepath.Join(w.FindNode("node4").Root, "etc/ssh/sshd_config")
	whole, err := os.ReadFile(config)
	w.Check(err)
	_, rest, _ := strings.Cut(string(whole), "\n")
	w.Check(os.WriteFile(config, []byte(rest), 0o644))
	t.Cleanup(func() { _ = os.WriteFile(config, whole, 0o644) })

	a := asks(t, "node4", "node5")
	for _, name := range []string{"node4", "node5"} {
		if n := a.FindNode(name); a.blocks(n) == 0 || a.dropIn(n) {
			t.Errorf("%s: %d keys in authorized_keys, drop-in %v", name, a.blocks(n), a.dropIn(n))
		}
		a.opens(a.master, name)
	}
	again := a.admin(3, "gnt-cluster", "modify", "--ssh-authorize=command")
	says(t, again.Stdout+again.Stderr, "node4.example, node5.example: sshd does not ask noded")
	r := a.admin(1, "gnt-cluster", "verify")
	says(t, r.Stdout, "sshd_config has an AuthorizedKeysCommand of its own (/bin/false)", "sshd_config does not include", "authorized_keys stays in use")
	if b, err := os.ReadFile(foreign); err != nil || string(b) != text {
		t.Errorf("the administrator's file: %q, %v", b, err)
	}

	a.Check(os.Remove(foreign))
	a.Check(os.WriteFile(config, whole, 0o644))
	for _, name := range []string{"node4", "node5"} {
		a.Check(a.Signal(a.Ctx, name, lab.Noded, syscall.SIGHUP))
		a.WaitUntil(name+" asks", func(context.Context) error {
			if n := a.FindNode(name); a.blocks(n) != 0 || !a.dropIn(n) {
				return errors.New("it does not")
			}
			return nil
		})
		a.opens(a.master, name)
	}
	a.VerifyCluster()
}

// TestSwitchUnderLogins: the master's key works at every moment. While sshd reloads its
// configuration it does not listen, which ssh can distinguish from a refusal.
func TestSwitchUnderLogins(t *testing.T) {
	suite.Require(t, suite.Slow)
	a := asks(t)
	ctx, stop := context.WithCancel(a.Ctx)
	var logins, away atomic.Int32
	var users errgroup.Group
	for range 4 {
		users.Go(func() error {
			for ctx.Err() == nil {
				err := a.Login(a.Ctx, a.FindNode(a.master), a.FindNode("node5"))
				switch {
				case err == nil:
					logins.Add(1)
				case isReloading(err):
					away.Add(1)
				default:
					return err
				}
			}
			return nil
		})
	}
	for round := range 10 {
		a.admin(0, "gnt-cluster", "modify", "--ssh-authorize="+[]string{"file", "command"}[round%2])
	}
	stop()
	if err := users.Wait(); err != nil {
		t.Errorf("a login failed: %v", err)
	}
	t.Logf("%d logins, and %d that met a sshd that was reading its configuration", logins.Load(), away.Load())
	if logins.Load() == 0 {
		t.Error("no login was made")
	}
	a.VerifyCluster()
}

// TestG7SwitchIsResumed kills noded at any moment of a switch.
func TestG7SwitchIsResumed(t *testing.T) {
	suite.Require(t, suite.Slow)
	a := asks(t)
	for round := range 8 {
		way := []string{"file", "command"}[round%2]
		master, done := a.FindMaster(), make(chan struct{})
		go func() {
			defer close(done)
			_, _ = a.Sh(a.Ctx, master, "gnt-cluster", "modify", "--ssh-authorize="+way) // it may say that node5 is missing
		}()
		// why-sleep: any moment will do.
		time.Sleep(time.Duration(25*round) * time.Millisecond)
		a.Check(a.Kill(a.Ctx, "node5", lab.Noded))
		<-done
		if way == "file" || a.blocks(a.FindNode("node5")) > 0 {
			a.opensOrAsks(round)
		}
		a.Check(a.Start(a.Ctx, "node5"))
		a.WaitUntil(fmt.Sprintf("node5 follows %s, round %d", way, round), func(ctx context.Context) error {
			n := a.FindNode("node5")
			if err := a.follows(n, way); err != nil {
				return err
			}
			return a.Login(ctx, a.FindNode(a.master), n)
		})
	}
	a.VerifyCluster()
}

// opensOrAsks checks a node whose noded is dead: its file still contains the keys, unless
// its sshd was told to ask noded.
func (a *asking) opensOrAsks(round int) {
	a.T.Helper()
	var err error
	a.WaitUntil("sshd listens", func(ctx context.Context) error { // noded's last act may have been to reload it
		if err = a.Login(ctx, a.FindNode(a.master), a.FindNode("node5")); isReloading(err) {
			return err
		}
		return nil
	})
	if err != nil && a.blocks(a.FindNode("node5")) > 0 {
		a.T.Errorf("round %d: authorized_keys holds the keys, and: %v", round, err)
	}
}
