package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/internal/paths"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// TestCommandAndCopyfile: from the master to all nodes by real ssh, with the key
// that the map authorizes, and no password, unknown host key or configuration of
// ssh in the way.
func TestCommandAndCopyfile(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	master := w.FindMaster()
	config := filepath.Join(w.FindNode(master).Root, "etc/ssh/ssh_config")
	text, err := os.ReadFile(config)
	w.Check(err)
	t.Cleanup(func() { w.Check(os.WriteFile(config, text, 0o644)) })
	w.Check(os.WriteFile(config, []byte("Host *\n  User deploy\n  Port 9\n  ProxyCommand false\n  IdentitiesOnly yes\n  RemoteCommand true\n  NoSuchOption yes\n"), 0o644))
	var want []string
	for _, n := range w.ListOthers(master) {
		want = append(want, fmt.Sprintf("node: %s\n%s\nreturn code = 0\n", n.Name, n.Address))
	}
	want = append(want, fmt.Sprintf("node: %s\n%s\nreturn code = 0\n", master, w.FindNode(master).Address))
	r := w.admin(0, "gnt-cluster", "command", `set -- $SSH_CONNECTION; echo "$3"`)
	if r.Stdout != strings.Join(want, "\n") {
		t.Errorf("%s, want\n%s", r.Stdout, strings.Join(want, "\n"))
	}

	// The nodes share this machine's files: each copy is a new one.
	path := filepath.Join(t.TempDir(), "a file")
	w.Check(os.WriteFile(path, []byte(strings.Repeat("0123456789abcdef", 1<<16)), 0o600))
	w.Check(os.Chmod(path, 0o640))
	first, err := os.Open(path) // while it is open no other file gets its inode
	w.Check(err)
	defer first.Close()
	old, err := first.Stat()
	w.Check(err)
	w.admin(0, "gnt-cluster", "copyfile", path)
	w.admin(0, "gnt-cluster", "copyfile", "--use-replication-network", "-n", "node5", path)
	now, err := os.Stat(path)
	w.Check(err)
	if os.SameFile(old, now) || now.Size() != old.Size() || now.Mode() != old.Mode() {
		t.Errorf("%v became %v of %d bytes, same file %v", old.Mode(), now.Mode(), now.Size(), os.SameFile(old, now))
	}
	if files, err := os.ReadDir(filepath.Dir(path)); err != nil || len(files) != 1 {
		t.Errorf("left behind: %v, %v", files, err)
	}
	forced := filepath.Join(w.FindNode("node5").Root, "etc/ssh/sshd_config.d/00-forced.conf")
	w.Check(errors.Join(os.MkdirAll(filepath.Dir(forced), 0o755), os.WriteFile(forced, []byte("ForceCommand /bin/echo x\n"), 0o644)))
	t.Cleanup(func() { _ = os.Remove(forced) }) // it is gone if all went well
	w.reloadSSHD(w.FindNode("node5"))
	w.WaitUntil("node5 runs another command", func(ctx context.Context) error {
		r, err := w.tryAdmin("gnt-cluster", "copyfile", "-n", "node5", path)
		if err == nil && (r.Code != 1 || !strings.Contains(r.Stderr, "the command did not run")) {
			err = fmt.Errorf("exit code %d, %s", r.Code, r.Stderr)
		}
		return err
	})
	w.Check(os.Remove(forced))
	w.reloadSSHD(w.FindNode("node5"))
	says(t, w.admin(1, "sh", "-c", `gnt-cluster copyfile "$ROLEKEY_ROOT/var/lib/rolekey/ssh/id"`).Stderr, "is this node's own state")

	w.Check(w.Kill(w.Ctx, "node5.example", lab.SSHD))
	r = w.admin(1, "gnt-cluster", "command", "--failure-only", "true")
	says(t, r.Stdout, "node: node5.example\n", "return code = 255\n")
	if strings.Contains(r.Stdout, "node4") {
		t.Errorf("what succeeded is shown: %q", r.Stdout)
	}
	w.Check(w.Start(w.Ctx, "node5.example"))
	w.WaitUntil("node5 can be reached again", func(ctx context.Context) error {
		r, err := w.tryAdmin("gnt-cluster", "command", "-n", "node5", "true")
		if err != nil {
			return err
		}
		return r.Want(0)
	})
}

// TestSSH: gnt-cluster ssh needs nothing that was written for plain ssh.
func TestSSH(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	master := w.FindNode(w.FindMaster())
	at := paths.Layout{Root: master.Root}
	text, err := os.ReadFile(at.SSHDropIn())
	w.Check(err)
	hosts, err := os.ReadFile(master.KnownHosts())
	w.Check(err)
	t.Cleanup(func() {
		w.Check(os.WriteFile(at.SSHDropIn(), text, 0o644))
		w.Check(os.WriteFile(master.KnownHosts(), hosts, 0o600))
	})
	w.Check(os.Remove(at.SSHDropIn()))
	w.Check(os.WriteFile(master.KnownHosts(), nil, 0o600))
	node5 := w.FindNode("node5")
	for _, ref := range []string{node5.Name, "node5", node5.Address, node5.UUID} {
		r := w.admin(7, "gnt-cluster", "ssh", ref, "--", `echo "$ROLEKEY_ROOT"; cat >&2; exit 7`)
		if r.Stdout != node5.Root+"\n" {
			t.Errorf("%s: reached %q", ref, r.Stdout)
		}
	}
	r, err := w.Sh(w.Ctx, "node4", "gnt-cluster", "ssh", "node5", "true")
	w.Check(err)
	if r.Code != 11 || !strings.Contains(r.Stderr, "please connect to node '"+master.Name+"'") {
		t.Errorf("on a normal node: exit code %d, %s", r.Code, r.Stderr)
	}
}
