package packages

import (
	"os"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
)

// showInstallation prints what a refused upgrade must leave as it is.
const showInstallation = `dpkg-query -W -f '${Version} ${db:Status-Status}\n' rolekey 2>/dev/null | grep -v not-installed
	sha256sum /usr/sbin/noded /usr/sbin/gnt-cluster /etc/rolekey/* /etc/logrotate.d/rolekey; dpkg --audit`

// wantRefusedUpgrade checks that the installation of deb fails with the given reason, and leaves the
// files and the daemons alone. It returns the commands that the refusal recommends.
func wantRefusedUpgrade(t *testing.T, m *machines.Machine, deb, reason string) (advice []string) {
	t.Helper()
	content, err := os.ReadFile(deb)
	if err != nil {
		t.Fatal(err)
	}
	m.Write(t, "/root/refused.deb", string(content), 0o644)

	before := m.Must(t, showInstallation) + daemons(t, m)
	said := m.Must(t, "! apt-get install -qq ./refused.deb 2>&1")
	if after := m.Must(t, showInstallation) + daemons(t, m); after != before {
		t.Errorf("the refused upgrade of %s changed\n%sinto\n%s", m.Name, before, after)
	}

	for line := range strings.Lines(said) {
		if strings.HasPrefix(line, "  ") {
			advice = append(advice, strings.TrimSpace(line))
		}
	}
	if !strings.Contains(said, reason) || len(advice) != 3 {
		t.Fatalf("want a refusal on %s with %q and three commands:\n%s", m.Name, reason, said)
	}
	return advice
}

// wantRefusedMakeInstall runs the script of make install on a node of 0.1.0, with a stage of one file.
func wantRefusedMakeInstall(t *testing.T, m *machines.Machine) {
	t.Helper()
	m.Must(t, "mkdir -p scripts stage/usr && touch stage/usr/new")
	for _, name := range []string{"place.sh", "common.sh", "checkupgrade.sh", "ports.sh", "selinux.sh"} {
		m.Write(t, "/root/scripts/"+name, readText(t, "../../tools/install/"+name), 0o755)
	}

	for _, dest := range []string{`""`, "/"} {
		if said := m.Must(t, "! scripts/place.sh stage "+dest+" /usr /etc 2>&1 && [ ! -e /usr/new ]"); !strings.Contains(said, "runs Rolekey 0.1.0") {
			t.Errorf("with DESTDIR=%s, make install says:\n%s", dest, said)
		}
	}
	m.Must(t, "scripts/place.sh stage /root/image /usr /etc && [ -e image/usr/new ]")
}

// TestPackageLeadsThroughPreviousRelease upgrades a master and a regular node from 0.9.0, with the
// feature level held, by following the advice of the package's refusals.
func TestPackageLeadsThroughPreviousRelease(t *testing.T) {
	suite.Require(t, suite.Systems)
	t.Parallel()
	deb, old, previous := machines.Deb(t), buildWholeRelease(t, "0.9.0"), buildWholeRelease(t, "0.10.0")
	s := machines.Debian13.Start(t, "node1", "node2")
	first, regular := s.Machines[0], s.Machines[1]
	for _, m := range s.Machines {
		m.Install(t, old)
	}
	first.Must(t, "gnt-cluster init cluster.example.com --no-recovery-key --candidate-pool-size=1")
	regular.Must(t, "noded join -", first.Must(t, "gnt-node add node2.example.com"))
	first.Must(t, "touch /etc/rolekey/hold-feature-level")

	for _, m := range s.Machines {
		wantRefusedUpgrade(t, m, deb, "runs Rolekey 0.9.0")
	}

	// The program is replaced while the old daemons go on running.
	regular.Must(t, `printf '#!/bin/sh\nexit 101\n' | install /dev/stdin /usr/sbin/policy-rc.d`)
	regular.Install(t, previous)
	wantRefusedUpgrade(t, regular, deb, "runs Rolekey 0.9.0")
	regular.Must(t, "rm /usr/sbin/policy-rc.d && systemctl restart rolekey-noded rolekey-masterd")

	first.Install(t, previous)
	first.Await(t, requireLevel(13))
	advice := wantRefusedUpgrade(t, first, deb, "feature level 13")
	first.Must(t, advice[0])
	first.Await(t, advice[1]+" | grep 'feature level: 14'")

	regular.Install(t, deb)
	first.Install(t, deb)
	first.Await(t, requireLevel(cluster.FeatureLevel))
	first.Await(t, "gnt-cluster verify")
}
