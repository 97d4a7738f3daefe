package tpm

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/qemu"
	"rolekey/tests/harness/suite"
	"rolekey/tests/upgrade"
)

// buildReleased builds the package of a release with that release's own Makefile.
func buildReleased(t *testing.T, r upgrade.Release) string {
	const script = `set -e; top=$(git rev-parse --show-toplevel); cd "$1"
		git clone -q --shared --no-checkout "$top" .; git checkout -q "$2"
		mkdir -p "$top/.cache/bin" .cache; ln -s "$top/.cache/bin" .cache/bin; MAKEFLAGS= make deb`
	dir := t.TempDir()
	out, err := exec.Command("bash", "-c", script, "bash", dir, r.Commit).CombinedOutput()
	files, _ := filepath.Glob(filepath.Join(dir, "bin", "packages", "*.deb"))
	if err != nil || len(files) != 1 {
		t.Fatalf("build the package of %s: %v\n%s", r.Version, err, out)
	}
	return files[0]
}

// startReleased installs a release's package, and creates a cluster with autolock.
func startReleased(t *testing.T, deb string) node {
	n := node{qemu.Start(t, qemu.Options{Debian: 12, TPM: true}), t}
	n.Install(t, deb)
	n.Must(t, makeKeys)
	n.change("gnt-cluster init c.example.com --no-recovery-key")
	for _, name := range []string{"alice", "bob"} {
		n.change("gnt-cluster admin add " + name + " --recipient @" + name + ".pub")
	}
	n.change("gnt-cluster modify --autolock=yes --identity alice.key")
	return n
}

// replaceLockKey removes an administrator, and waits until the credential has the new lock key.
func (n node) replaceLockKey() {
	n.t.Helper()
	old := n.readLockID()
	n.change("gnt-cluster admin remove bob")
	if n.readLockID() == old {
		n.t.Fatal("the lock key has not changed")
	}
	n.Await(n.t, current)
}

// TestCredentialOfOldRelease: after the upgrade of a stopped cluster, a credential that root has made
// by hand under release 0.2.0 unlocks the node, and follows the lock key.
func TestCredentialOfOldRelease(t *testing.T) {
	suite.Require(t, suite.Systems)
	releases := upgrade.Releases()
	old := releases[slices.IndexFunc(releases, func(r upgrade.Release) bool { return r.Version == "0.2.0" })]
	n := startReleased(t, buildReleased(t, old))
	n.Must(t, "mkdir -p /etc/credstore.encrypted; "+fmt.Sprintf(pipe, "alice")+" && "+current)

	n.Must(t, "systemctl stop rolekey-masterd rolekey-noded")
	n.Install(t, machines.Deb(t))
	n.Must(t, "systemctl start rolekey-noded rolekey-masterd")
	n.awaitMetric("rolekey_master 1")
	n.awaitHealthy()
	n.replaceLockKey()
}

// TestUpgradeAndRollback: the last release boots with a credential that this one has written.
func TestUpgradeAndRollback(t *testing.T) {
	suite.Require(t, suite.Systems)
	releases := upgrade.Releases()
	released := buildReleased(t, releases[len(releases)-1])
	n := startReleased(t, released)
	n.Must(t, "touch /etc/rolekey/hold-feature-level && "+enroll)

	n.Install(t, machines.Deb(t))
	n.awaitMetric("rolekey_master 1")
	n.awaitHealthy()
	n.replaceLockKey()

	n.Install(t, released)
	n.Must(t, "sync")
	n.PowerCut(t)
	n.awaitMetric("rolekey_master 1")
}
