package runbooks

import (
	"strings"
	"testing"

	"rolekey/tests/harness/lab"
)

const restoreCommand = "gnt-cluster restore cluster.backup --identity age.key --node-name node3.example </dev/null "

// wantRestore runs a restore once, and returns its output.
func (w *world) wantRestore(node string, code int, options string, texts ...string) string {
	w.T.Helper()
	said := w.WantExit(code, node, "bash", "-c", "cd ~; "+restoreCommand+options+" 2>&1").Stdout
	w.T.Log(options + "\n" + said)
	for _, text := range texts {
		if !strings.Contains(said, text) {
			w.T.Errorf("restore %s does not say %q", options, text)
		}
	}
	return said
}

// TestG5RestoreSaysWhatItKnows: dry runs and refusals beside a running cluster leave no file. The last
// restore lacks the key of node2, which answers.
func TestG5RestoreSaysWhatItKnows(t *testing.T) {
	w := withBackup(t, 3)
	run := func(node, script string) string {
		t.Helper()
		return w.WantExit(0, node, "bash", "-ec", "cd ~; "+script).Stdout
	}
	const oldKey, newKey = "--recovery-key recovery.age ", "--recovery-key new.age "
	const listFiles = `find "$ROLEKEY_ROOT"/var/lib/rolekey "$ROLEKEY_ROOT"/root -type f | sort | xargs sha256sum`
	w.hire("carol")
	run("node1", "gnt-node remove node3; gnt-cluster renew-crypto --new-node-certificates --force; "+
		"gnt-cluster recovery-key new --yes-do-it --identity age.key --output new.age --recovery-recipient $(age-keygen -y age.key) "+oldKey)
	first, err := w.Node(w.Ctx, "node1")
	w.Check(err)
	run("node3", "noded leave --yes-do-it; cp "+first.Root+"/root/{cluster.backup,age.key,*.age} .")
	maps, before := "--maps "+first.Root+"/var/lib/rolekey/map ", run("node3", listFiles)

	// This waits, because a node writes its roster after the map.
	w.wantOutput("node1", 0, restoreCommand+newKey+maps+"--dry-run", "fit together", "already in a cluster")
	w.wantRestore("node3", 0, newKey+maps+"--dry-run", "Confirmed by: node1.example, node2.example", "new     person carol", "is running, or was")
	w.wantRestore("node3", 0, newKey+maps+"--dry-run --json", `"confirmed_by"`, `"running-master"`)
	w.wantRestore("node3", 1, oldKey+maps+"--dry-run", "was replaced")
	w.wantRestore("node3", 1, oldKey+"--dry-run", "--ignore-newer")
	w.wantRestore("node1", 1, newKey+maps+"--yes-do-it --ignore-running-master", "already in a cluster")
	w.wantRestore("node3", 1, newKey+maps+"--yes-do-it --ignore-newer", "runbook-lost-majority")
	w.wantRestore("node3", 1, oldKey+"--yes-do-it --ignore-newer", "--ignore-running-master")
	w.wantRestore("node3", 13, newKey+maps+"--ignore-running-master")
	if after := run("node3", listFiles); after != before {
		t.Errorf("files before:\n%s\nafter:\n%s", before, after)
	}
	w.epoch(1)

	w.Check(w.Kill(w.Ctx, "node1", lab.All))
	said := w.wantRestore("node3", 3, oldKey+"--yes-do-it --ignore-newer", "node2.example answered, but does not follow")
	if !strings.HasPrefix(said, "WARNING: No node has confirmed") || strings.Contains(said, "works again") {
		t.Error("the restore must begin with its doubt, and promise nothing")
	}
}
