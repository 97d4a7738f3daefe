package packages

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
	"rolekey/tests/upgrade"
)

// TestPackageKeepsConfiguration: a new installation beside Ganeti gets other ports, and changes no
// file that dpkg tracks. An upgrade from each release that had a package keeps the configuration,
// edited or not. A question of dpkg would fail the installation, because it has no input.
func TestPackageKeepsConfiguration(t *testing.T) {
	suite.Require(t, suite.Systems)
	t.Parallel()
	const (
		files = "/etc/rolekey/noded.toml /etc/rolekey/masterd.toml /etc/logrotate.d/rolekey"
		show  = "ls -A /etc/rolekey /etc/logrotate.d && cat " + files
		purge = "apt-get purge -qq rolekey && test ! -e /etc/rolekey && systemctl reset-failed"
	)
	deb := machines.Deb(t)
	m := machines.Debian13.Start(t, "node1").Machines[0]
	m.Must(t, "touch /usr/sbin/ganeti-noded")
	m.Install(t, deb)
	m.Must(t, "grep -x 'noded = 1821' /etc/rolekey/noded.toml && grep :1825 /etc/rolekey/masterd.toml")
	if changed := m.Must(t, "dpkg --verify rolekey"); strings.Contains(changed, "/etc/") {
		t.Errorf("the installation has changed its own files:\n%s", changed)
	}
	m.Must(t, purge)

	for _, release := range upgrade.Releases()[1:] { // the first had no package
		t.Run(release.Version, func(t *testing.T) {
			m.Install(t, buildReleasedDeb(t, release, deb))
			m.Must(t, `sed -i '1i log_level = "debug"' /etc/rolekey/noded.toml && sed -i s/weekly/daily/ /etc/logrotate.d/rolekey`)
			before := m.Must(t, show)
			m.Install(t, deb)
			if after := m.Must(t, show); after != before {
				t.Errorf("the upgrade from %s changed\n%sinto\n%s", release.Version, before, after)
			}
			m.Must(t, purge)
		})
	}
}

// packageRelease builds the package of commit $2 of the checkout $1, with the program from the
// package $3. That saves compiling the release, whose scripts and files are what matters here.
const packageRelease = `set -euo pipefail; git clone -qsn "$1" .; git checkout -q "$2"; ln -s "$1/.cache" .cache
	mkdir bin; dpkg-deb --fsys-tarfile "$3" | tar -xO ./usr/sbin/rolekey >bin/rolekey; chmod 755 bin/rolekey
	install -D bin/rolekey "bin/packaging/$(go env GOARCH)/rolekey"
	echo '#!/bin/sh' >tools/install/package/copyright.sh
	MAKEFLAGS= make -s deb BUILD=true GOBUILD=true SPHINX=; mv bin/packages/*.deb released.deb`

func buildReleasedDeb(t *testing.T, release upgrade.Release, current string) string {
	t.Helper()
	top, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("bash", "-c", packageRelease, "bash", top, release.Commit, current)
	cmd.Dir = t.TempDir()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build the package of %s: %v\n%s", release.Version, err, out)
	}
	return filepath.Join(cmd.Dir, "released.deb")
}
