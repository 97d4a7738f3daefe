package e2e

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// TestAdminFound: the command that gnt-cluster admin found prints works as it is, and verify
// reports a removed key that still opens root's account.
func TestAdminFound(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := rested(t)
	key := filepath.Join(t.TempDir(), "own") // of a person whom no other test of this cluster removes
	w.Check(kit.NewSSHKey(key))
	public, err := exec.Command("ssh-keygen", "-y", "-f", key).Output()
	w.Check(err)
	line := strings.Join(strings.Fields(string(public))[:2], " ") + " frida@laptop\n"
	for _, n := range []lab.Node{w.FindNode("node3"), w.FindNode("node5")} {
		w.allow(n, line)
	}
	out := w.admin(0, "gnt-cluster", "admin", "found").Stdout
	lines := strings.Split(out, "\n")
	command := slices.IndexFunc(lines, func(l string) bool { return strings.Contains(l, " admin add frida ") })
	if command < 0 || !strings.Contains(out, " on node3.example\n") || !strings.Contains(out, " on node5.example\n") {
		t.Fatal(out)
	}
	w.undo("gnt-cluster admin remove --yes-do-it frida")
	if out := w.script(w.FindMaster(), lines[command]); !strings.Contains(out, "Added administrator frida") {
		t.Error(out)
	}
	// ssh on a candidate would also offer the candidate's key.
	w.Check(w.LoginWith(w.Ctx, key, w.FindNode("node4"), w.FindNode("node1")))
	says := func(want string) {
		t.Helper()
		if r, err := w.tryAdmin("gnt-cluster", "verify", "--error-codes"); err != nil || !strings.Contains(r.Stdout, want) {
			t.Errorf("no %q, %v:\n%s", want, err, r.Stdout)
		}
	}
	says("WARNING:ECLUSTERCFG:administrator:frida:an SSH key would outlast")
	w.admin(3, "gnt-cluster", "admin", "remove", "frida", "--yes-do-it")
	w.Check(kit.ShutOut(w.LoginWith(w.Ctx, key, w.FindNode("node4"), w.FindNode("node1"))))
	says("ERROR:ECLUSTERCFG:administrator:frida:ssh-key of person frida may still work")
}
