package noded

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/tools/console"
)

func makeAdoptedNode(t *testing.T, root, mode string) {
	t.Helper()
	for path, text := range map[string]string{
		"var/lib/rolekey/ganeti/mode":            mode + "\n",
		"var/lib/ganeti/ssconf_master_node":      "node1.example.com\n",
		"var/lib/ganeti/ssconf_node_primary_ips": "node1.example.com 192.0.2.1\nnode2.example.com 192.0.2.2\n",
		"proc/sys/kernel/hostname":               "node2\n",
	} {
		path = filepath.Join(root, path)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// Without a daemon, a leave that passes the guard fails with another message.
func TestLeaveBesideGaneti(t *testing.T) {
	root := t.TempDir()
	expect := func(option string, code int, text string) {
		t.Helper()
		if r := runWith(t, "", "leave", option, "--root", root); r.code != code || !strings.Contains(r.err, text) {
			t.Errorf("leave %s: %+v, want %d and %q", option, r, code, text)
		}
	}
	makeAdoptedNode(t, root, "people-only")
	expect("--yes", console.ExitFailed, "noded does not run")
	makeAdoptedNode(t, root, "full")
	expect("--yes", console.ExitDeclined, "rolekey ganeti release")
	expect("--yes-do-it", console.ExitFailed, "noded does not run")
	if err := os.RemoveAll(filepath.Join(root, "var/lib/ganeti")); err != nil {
		t.Fatal(err)
	}
	expect("--yes", console.ExitFailed, "noded does not run")
}
