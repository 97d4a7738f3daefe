package e2e

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// TestWorkstation: with the configuration that gnt-cluster prints, a machine outside the
// cluster reaches nodes by their names through a jump node, and accepts no other host keys.
func TestWorkstation(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	jump, far := w.FindNode("node2"), w.FindNode("node5")
	key := filepath.Join(t.TempDir(), "own")
	w.Check(kit.NewSSHKey(key))
	public, err := exec.Command("ssh-keygen", "-y", "-f", key).Output()
	w.Check(err)
	for _, n := range []lab.Node{jump, far} {
		w.allow(n, string(public))
	}
	text := w.admin(0, "gnt-cluster", "ssh-config", "--jump", "node2", "--user", jump.User).Stdout
	known := regexp.MustCompile(`UserKnownHostsFile ~/(.*)`).FindStringSubmatch(text)
	if known == nil {
		t.Fatal(text)
	}
	dir := t.TempDir() // ssh finds ~ by the user's entry in passwd
	config, hosts := filepath.Join(dir, "config"), filepath.Join(dir, filepath.Base(known[1]))
	text = strings.ReplaceAll(text, "~/.ssh/", dir+"/") + "\nHost *\n    IdentityFile " + key + "\n"
	w.Check(os.WriteFile(config, []byte(text), 0o600))
	w.Check(os.WriteFile(hosts, []byte(w.admin(0, "gnt-cluster", "ssh-config", "--known-hosts").Stdout), 0o600))
	login := func() (string, error) {
		out, err := exec.CommandContext(w.Ctx, "ssh", "-v", "-F", config, "-o", "BatchMode=yes", "node5", "echo at $ROLEKEY_ROOT").CombinedOutput()
		return string(out), err
	}
	if out, err := login(); err != nil || !strings.Contains(out, "at "+far.Root+"\n") || !strings.Contains(out, "(via proxy)") {
		t.Errorf("%v: %s", err, out)
	}
	other := w.admin(0, "gnt-cluster", "ssh-config", "--known-hosts").Stdout
	w.Check(os.WriteFile(hosts, []byte(strings.ReplaceAll(other, "node5", "node6")), 0o600))
	if out, err := login(); err == nil || !strings.Contains(out, "Host key verification failed") {
		t.Errorf("without the host key: %v: %s", err, out)
	}
}

// allow adds a line to authorized_keys of a node until the test ends.
func (w *world) allow(n lab.Node, line string) {
	w.T.Helper()
	old, err := os.ReadFile(n.AuthorizedKeys())
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		w.T.Fatal(err)
	}
	w.Check(os.WriteFile(n.AuthorizedKeys(), append(old, line...), 0o600))
	w.T.Cleanup(func() {
		text, err := os.ReadFile(n.AuthorizedKeys())
		w.Check(err)
		w.Check(os.WriteFile(n.AuthorizedKeys(), []byte(strings.Replace(string(text), line, "", 1)), 0o600))
	})
}
