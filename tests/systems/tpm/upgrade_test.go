package tpm

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/qemu"
	"rolekey/tests/harness/suite"
)

// buildReleased builds the package of release 0.2.0 with that release's own Makefile.
func buildReleased(t *testing.T) string {
	const script = `set -e; top=$(git rev-parse --show-toplevel); cd "$1"
		git clone -q --shared --no-checkout "$top" .; git checkout -q 114e672
		mkdir -p "$top/.cache/bin" .cache; ln -s "$top/.cache/bin" .cache/bin; MAKEFLAGS= make deb`
	dir := t.TempDir()
	out, err := exec.Command("bash", "-c", script, "bash", dir).CombinedOutput()
	files, _ := filepath.Glob(filepath.Join(dir, "bin", "packages", "*.deb"))
	if err != nil || len(files) != 1 {
		t.Fatalf("build the package of 0.2.0: %v\n%s", err, out)
	}
	return files[0]
}

// TestUpgradeAndRollback: the upgrade cures a credential that has gone stale under release 0.2.0, and
// that release boots with a credential of this one.
func TestUpgradeAndRollback(t *testing.T) {
	suite.Require(t, suite.Systems)
	released := buildReleased(t)
	n := node{qemu.Start(t, qemu.Options{Debian: 12, TPM: true}), t}
	n.Install(t, released)
	n.Must(t, makeKeys+"; touch /etc/rolekey/hold-feature-level; mkdir -p /etc/credstore.encrypted")
	n.change("gnt-cluster init c.example.com --no-recovery-key")
	for _, name := range []string{"alice", "bob", "carol"} {
		n.change("gnt-cluster admin add " + name + " --recipient @" + name + ".pub")
	}
	n.change("gnt-cluster modify --autolock=yes --identity alice.key")
	n.Must(t, fmt.Sprintf(pipe, "alice")+" && "+current)
	n.change("gnt-cluster admin remove bob")
	n.Must(t, "! "+current)

	n.Install(t, machines.Deb(t))
	n.awaitHealthy()
	n.change("gnt-cluster admin remove carol")
	n.Await(t, current)

	n.Install(t, released)
	n.Must(t, "sync")
	n.PowerCut(t)
	n.awaitMetric("rolekey_master 1")
}
