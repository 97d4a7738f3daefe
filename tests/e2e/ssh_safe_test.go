package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// TestMachinesNeverLockedOut: what the administrator sees while disks are full and
// daemons die amid changes: the master, or his own key, enters each node at any
// time, and when it is over the cluster is as it should be.
func TestMachinesNeverLockedOut(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := machines(t)
	w.byDefaultAtTheEnd()
	master, n := w.FindNode("node1"), w.FindNode("node3")
	own := w.authorizeOwn(n)
	sh := func(script string) {
		t.Helper()
		_, err := w.Must(w.Ctx, 0, n.Name, "sh", "-c", script)
		w.Check(err)
	}
	enter := func(when string, replaced bool) {
		t.Helper()
		if err := w.LoginWith(w.Ctx, own, master, n); err != nil {
			t.Errorf("%s: the administrator's own key: %v", when, err)
		}
		if err := w.Login(w.Ctx, master, n); err != nil && !replaced {
			t.Errorf("%s: the master's key: %v", when, err)
		}
	}
	full := func(dir string) string {
		// noded may remove a file while it is copied. But for those all must be
		// there: a node that finds no map waits for an administrator.
		return fmt.Sprintf(`set -e; rm -rf /tmp/kept; until cp -a %[1]s /tmp/kept; do rm -rf /tmp/kept; done
			mount -t tmpfs -o size=4m,mode=700 tmpfs %[1]s; cp -a /tmp/kept/. %[1]s/; rm -rf /tmp/kept
			! dd if=/dev/zero of=%[1]s/filler bs=4k 2>/dev/null; test "$(stat -f -c %%a %[1]s)" = 0`, dir)
	}
	unmount := func(dir string) string { // noded may be writing there
		return fmt.Sprintf("for i in $(seq 100); do ! umount %s || exit 0; sleep 0.1; done; exit 1", dir)
	}
	changes := [][]string{
		{"gnt-node", "modify", "-C", "yes", "node2"},
		{"gnt-cluster", "modify", "--ssh-reach=master"},
		{"gnt-cluster", "modify", "--ssh-reach=candidates"},
		{"gnt-node", "modify", "-C", "no", "node2"},
	}
	newKeys := func(kind string) []string { return []string{"gnt-cluster", "modify", "--ssh-key-type=" + kind} }
	for _, c := range []struct {
		what, before, after string
		kill                bool
		changes             [][]string
	}{
		{"root's directory is full", full("/root/.ssh"), unmount("/root/.ssh"), false, append(slices.Clone(changes), newKeys("ecdsa"))},
		{"root's directory is full, and noded dies", full("/root/.ssh"), unmount("/root/.ssh"), true, changes},
		{"its own directory is full, and noded dies", full("/var/lib/rolekey/map"), unmount("/var/lib/rolekey/map"), true, changes},
		{"root's directory is read-only, and noded dies", "mount --bind /root/.ssh /root/.ssh && mount -o remount,bind,ro /root/.ssh", unmount("/root/.ssh"), true, changes},
		{"noded dies", "true", "true", true, append(slices.Clone(changes), newKeys("ed25519"))},
	} {
		sh(c.before)
		for i, change := range c.changes {
			done, missed := make(chan kit.Run, 1), strings.Contains(change[2], "key-type")
			go func() {
				r, _ := w.tryAdmin(change...) // it may say that node3 is missing
				done <- r
			}()
			if c.kill {
				// why-sleep: any moment will do.
				time.Sleep(time.Duration(40*i) * time.Millisecond)
				w.Check(w.Kill(w.Ctx, n.Name, lab.Noded))
			}
			r := <-done
			if c.kill && missed { // unless the kill came so late that the node has followed
				text, err := os.ReadFile(n.AuthorizedKeys())
				w.Check(err)
				missed = strings.Contains(string(text), "ecdsa-sha2-")
			}
			if c.kill && missed {
				says(t, r.Stdout+r.Stderr, "node3.example: may accept none but the SSH keys that were replaced")
			}
			enter(c.what+", after "+strings.Join(change[1:], " "), missed)
			w.Check(w.Start(w.Ctx, n.Name))
		}
		sh(c.after)
		took := w.WaitUntil("the master enters again after: "+c.what, func(ctx context.Context) error { return w.Login(ctx, master, n) })
		t.Logf("%s: when it was over the master entered after %s", c.what, took.Round(time.Millisecond))
		w.rest("node1")
	}
	w.VerifyCluster()
}

// TestMachinesLeftAlone: a cluster that is created with --no-ssh-setup touches
// nothing of SSH's; later it may, and takes everything away again.
func TestMachinesLeftAlone(t *testing.T) {
	suite.Require(t, suite.Slow)
	requireCluster(t)
	ctx, cancel := context.WithTimeout(context.Background(), 3*limit)
	t.Cleanup(cancel)
	c, err := lab.Up(ctx, lab.Config{Nodes: 2, Isolation: lab.IsolationNetns, Dir: t.TempDir(), Bare: true})
	skipWithoutMachines(t, err)
	t.Cleanup(func() {
		if err := c.Down(context.Background()); err != nil {
			t.Error(err)
		}
	})
	w := open(t, c.Dir())
	first, second := w.FindNode("node1"), w.FindNode("node2")
	before := map[string]string{}
	for _, n := range w.ListNodes() {
		w.authorizeOwn(n)
		_, err := w.Must(w.Ctx, 0, n.Name, "sh", "-c", `cd /root/.ssh && printf '# no newline at the end, \377' >>authorized_keys &&
			printf 'other.example ssh-ed25519 AAAA\r\n' >known_hosts && printf 'Host x\n  Port 7\n' >config && touch -d 2020-01-01 *`)
		w.Check(err)
		before[n.Name] = w.sshFilesOf(n)
	}
	same := func(when string, times bool) {
		t.Helper()
		for _, n := range w.ListNodes() {
			now, want := w.sshFilesOf(n), before[n.Name]
			if !times {
				now, want = withoutTimes(now), withoutTimes(want)
			}
			if now != want {
				t.Errorf("%s, %s:\n%s\nbefore:\n%s", when, n.Short(), now, want)
			}
		}
	}
	w.expect(0, "", first.Name, "", "gnt-cluster", "init", lab.ClusterName, "--node-name", first.Name, "--address", first.Addresses[0],
		"--address", first.Addresses[1], "--no-recovery-key", "--no-ssh-setup", "--candidate-pool-size", "2")
	w.expect(0, first.Name, first.Name, "", "gnt-cluster", "getmaster")
	w.expect(0, "is now a node", second.Name, w.token(second.Name), "noded", "join", "-")
	w.WaitUntilIdle()
	w.VerifyCluster()
	same("with --no-ssh-setup", true)
	if err := w.Login(w.Ctx, first, second); err == nil {
		t.Error("the cluster opens its nodes all the same")
	}

	w.admin(0, "gnt-cluster", "modify", "--ssh-setup=yes")
	w.Check(w.logins(first, second, nil))
	w.Check(w.logins(second, first, nil))
	w.VerifyCluster()
	for _, n := range w.ListNodes() {
		text, err := os.ReadFile(n.AuthorizedKeys())
		if err != nil || !strings.Contains(string(text), "# no newline at the end, \xff") {
			t.Errorf("lines of the administrator's on %s: %q, %v", n.Short(), text, err)
		}
	}

	w.admin(0, "gnt-cluster", "modify", "--ssh-setup=no")
	w.WaitUntil("all is taken away", func(context.Context) error {
		for _, n := range w.ListNodes() {
			if withoutTimes(w.sshFilesOf(n)) != withoutTimes(before[n.Name]) {
				return fmt.Errorf("%s:\n%s", n.Short(), w.sshFilesOf(n))
			}
		}
		return nil
	})
	same("after --ssh-setup=no", false)
	w.WaitUntil("the private keys are destroyed", func(context.Context) error { // noded does that after its acknowledgement
		for _, n := range w.ListNodes() {
			if _, err := os.Lstat(filepath.Join(n.Root, "var/lib/rolekey/ssh/id")); err == nil {
				return fmt.Errorf("one is left on %s", n.Short())
			}
		}
		return nil
	})
	w.VerifyCluster()
}

// sshFilesOf lists SSH's files of a machine: mode, owner, time, digest, path.
func (w *world) sshFilesOf(n lab.Node) string {
	w.T.Helper()
	r, err := w.Must(w.Ctx, 0, n.Name, "sh", "-c", `find /root/.ssh /etc/ssh -type f -print | sort | while read -r f; do
		printf '%s %s %s\n' "$(stat -c '%a:%u:%g %Y' "$f")" "$(sha256sum <"$f" | cut -c1-16)" "$f"; done`)
	w.Check(err)
	return r.Stdout
}

func withoutTimes(list string) string {
	var out strings.Builder
	for line := range strings.Lines(list) {
		mode, rest, _ := strings.Cut(line, " ")
		_, rest, _ = strings.Cut(rest, " ")
		out.WriteString(mode + " " + rest)
	}
	return out.String()
}
