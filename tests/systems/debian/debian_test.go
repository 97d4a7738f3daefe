package debian

import (
	"strings"
	"testing"

	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/scenario"
	"rolekey/tests/harness/suite"
)

//testsum:alone these tests start real daemons
//testsum:noquick

// TestDistUpgrade: a voter goes from Debian 12 to 13 while it is a member. It revokes access before
// and after its reboot, also for a session that the old sshd has opened.
func TestDistUpgrade(t *testing.T) {
	suite.Require(t, suite.Systems)
	deb := machines.Deb(t)
	s := machines.Debian12.Start(t, "node1", "node2", "node3")
	for _, m := range s.Machines {
		m.Install(t, deb)
	}
	scenario.FoundCluster(t, s)
	master, node, outside := s.Machines[0], s.Machines[1], s.Machines[2]
	before := scenario.AwaitHealth(t, master)
	master.Must(t, "gnt-cluster admin add dora --ssh-key -", outside.Must(t, "ssh-keygen -q -t ed25519 -N '' -f dora && cat dora.pub"))
	scenario.OpenSession(t, outside, "dora", "-i dora node2.example.com")

	node.Upgrade(t, machines.Debian12, machines.Debian13)
	node.Must(t, "systemctl show -P Version | grep ^257 && sshd -V 2>&1 | grep OpenSSH_10")
	scenario.AwaitHealth(t, master)
	outside.Must(t, "systemctl is-active dora")
	master.Must(t, "gnt-cluster admin remove --yes-do-it dora")
	outside.Await(t, "! systemctl is-active dora")
	scenario.RevokePerson(t, s)
	scenario.RevokeNode(t, s)

	node.Reboot(t)
	if after := scenario.AwaitHealth(t, master); after != before {
		t.Errorf("the upgrade changed\n%sinto\n%s", before, after)
	}
	scenario.RevokePerson(t, s)
	scenario.RevokeNode(t, s)
}

// readOnlyRoot are the settings of release 0.2.0, with which systemd 257 makes /root read-only.
const readOnlyRoot = "[Service]\nProtectHome=tmpfs\nBindPaths=-/root\n"

// TestReadOnlyRoot: if the unit keeps noded from writing root's keys, a job and verify say so with a
// whole hint, and the hint works.
func TestReadOnlyRoot(t *testing.T) {
	suite.Require(t, suite.Systems)
	const dropIn = "/etc/systemd/system/rolekey-noded.service.d/override.conf"
	const hint = "mount it writable; if only noded sees it so, noded check prints the remedy"
	deb := machines.Deb(t)
	m := machines.Debian13.Start(t, "node1").Machines[0]
	m.Install(t, deb)
	m.Must(t, "gnt-cluster init cluster.example.com --no-recovery-key && ssh-keygen -q -t ed25519 -N '' -f alice")
	m.Write(t, dropIn, readOnlyRoot, 0o644)
	m.Must(t, "systemctl daemon-reload && systemctl restart rolekey-noded")
	m.Await(t, "gnt-node list --no-headers -o fresh | grep Y")

	for _, command := range []string{"gnt-cluster admin add alice --ssh-key alice.pub", "gnt-cluster verify"} {
		if said := m.Must(t, "! "+command+" 2>&1"); !strings.Contains(said, hint) {
			t.Errorf("%s does not give the whole hint:\n%s", command, said)
		}
	}
	m.Must(t, m.Must(t, "noded check | sed -n 's/^    //p' | grep -m 1 ReadWritePaths"))
	m.MustWhenIdle(t, "gnt-cluster verify")
	m.Must(t, "ssh -F /dev/null -o BatchMode=yes -i alice node1.example.com true")
}
