package packages

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
	"rolekey/tests/upgrade"
)

// installOld installs an earlier release below $4, as its make install does. Its programs in $3
// were built already.
const installOld = `set -eu; mkdir "$4.src"; git -C "$1" archive "$2" | tar -x -C "$4.src"; cd "$4.src"; ln -s "$3" bin
	make -o build install DESTDIR="$4"; tar -c -C "$4" --owner=0 --group=0 . >"$4.tar"`

// TestPackageAfterMakeInstall: nodes of the first release, which was installed without a package, get
// the package once their daemons are stopped. They stay what they were.
func TestPackageAfterMakeInstall(t *testing.T) {
	suite.Require(t, suite.Systems)
	t.Parallel()
	machines.OnSupported(t, testPackageAfterMakeInstall)
}

func testPackageAfterMakeInstall(t *testing.T, system machines.System) {
	deb := machines.Deb(t)
	s := system.Start(t, "node1", "node2")
	first, second := s.Machines[0], s.Machines[1]
	old := oldRelease(t)
	for _, m := range s.Machines {
		m.Must(t, "tar -x -C / --keep-directory-symlink && systemd-sysusers && systemd-tmpfiles --create", old)
		m.Must(t, `echo "addresses = [\"$(hostname -I | tr -d ' ')\"]" >>/etc/rolekey/noded.toml`)
		m.Must(t, "systemctl enable --now rolekey-noded rolekey-masterd")
	}
	first.Must(t, "gnt-cluster init cluster.example.com --node-name node1.example.com --no-recovery-key")
	second.Must(t, "noded join -", first.Must(t, "gnt-node add node2.example.com"))
	list := "gnt-node list --no-headers -o name,role,uuid"
	first.Await(t, "gnt-cluster verify") // that release reports no pending work
	before := first.Must(t, list)

	wantRefusedMakeInstall(t, first)
	var advice []string
	for _, m := range s.Machines {
		advice = wantRefusedUpgrade(t, m, deb, "runs Rolekey 0.1.0")
	}
	for _, m := range s.Machines {
		m.Must(t, advice[len(advice)-1])
	}
	for _, m := range s.Machines {
		m.Install(t, deb)
	}
	first, _ = master(t, s)
	first.Await(t, requireLevel(cluster.FeatureLevel))
	first.Await(t, "! gnt-node list --no-headers -o reachable,fresh | grep -v '^Y *Y$'")
	if after := first.Await(t, list); after != before {
		t.Errorf("the package changed\n%sinto\n%s", before, after)
	}

	for _, m := range s.Machines {
		if got := m.Must(t, "tail -n 1 /etc/rolekey/noded.toml"); !strings.HasPrefix(got, "addresses") {
			t.Errorf("the configuration ends with %q", got)
		}
		if got := m.Must(t, "for p in noded masterd gnt-cluster gnt-node gnt-job; do readlink -f $(command -v $p); done | sort -u"); got != "/usr/sbin/rolekey\n" {
			t.Errorf("the programs on %s are\n%s", m.Name, got)
		}
	}
	first.MustWhenIdle(t, "gnt-cluster verify")
}

// oldRelease returns an archive with all files of the first release.
func oldRelease(t *testing.T) string {
	t.Helper()
	top, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	bin := upgrade.Programs(t, top, "0.1.0")
	dir := filepath.Join(t.TempDir(), "old")
	out, err := exec.Command("bash", "-c", installOld, "bash", top, filepath.Base(filepath.Dir(bin)), bin, dir).CombinedOutput()
	if err != nil {
		t.Fatalf("install the first release: %v\n%s", err, out)
	}
	archive, err := os.ReadFile(dir + ".tar")
	if err != nil {
		t.Fatal(err)
	}
	return string(archive)
}

// ganeti makes a package with files that Ganeti has, too.
const ganeti = `mkdir -p g/DEBIAN g/usr/sbin g/usr/share/man/man8 g/usr/share/bash-completion/completions
	printf 'Package: ganeti\nVersion: 3.0\nArchitecture: all\nMaintainer: x <x@example.com>\nDescription: x\n' >g/DEBIAN/control
	for name in gnt-node gnt-cluster gnt-job; do
		printf '#!/bin/sh\necho ganeti\n' >g/usr/sbin/$name
		echo page | gzip >g/usr/share/man/man8/$name.8.gz
		echo completion >g/usr/share/bash-completion/completions/$name
	done
	chmod 755 g/usr/sbin/*; dpkg-deb -Zgzip -b g ganeti.deb`

// TestPackageNextToGaneti: Ganeti's files are never replaced or removed, in whatever order the
// packages come and go.
func TestPackageNextToGaneti(t *testing.T) {
	suite.Require(t, suite.Systems)
	t.Parallel()
	machines.OnSupported(t, testPackageNextToGaneti)
}

func testPackageNextToGaneti(t *testing.T, system machines.System) {
	deb := machines.Deb(t)
	m := system.Start(t, "node1").Machines[0]
	m.Must(t, ganeti)
	untouched := func(when string) {
		t.Helper()
		if got := m.Must(t, "dpkg --verify ganeti; gnt-node; gnt-cluster; gnt-job"); got != "ganeti\nganeti\nganeti\n" {
			t.Errorf("%s: Ganeti says\n%s", when, got)
		}
	}
	m.Must(t, "apt-get install -qq ./ganeti.deb")
	if said := m.Install(t, deb); !strings.Contains(said, "rolekey node") {
		t.Errorf("the package does not say how to call its commands:\n%s", said)
	}
	untouched("Rolekey comes second")
	m.Must(t, "rolekey node --help")
	m.Must(t, "apt-get remove -qq rolekey")
	untouched("Rolekey has gone")
	m.Must(t, "apt-get purge -qq ganeti; apt-get install -qq ./rolekey.deb; gnt-node --help")
	m.Must(t, "apt-get install -qq ./ganeti.deb")
	untouched("Ganeti comes second")
	m.Must(t, "apt-get remove -qq rolekey")
	untouched("Rolekey has gone again")
}
