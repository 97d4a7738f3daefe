package check

import (
	"strings"
	"testing"

	"rolekey/rpc"
	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
)

// installGaneti stands for Ganeti's package. Its daemons do not run.
const installGaneti = `for name in ganeti-noded gnt-cluster gnt-node gnt-job; do
	rm -f /usr/sbin/$name; printf '#!/bin/sh\necho ganeti\n' >/usr/sbin/$name; chmod 755 /usr/sbin/$name
done`

// TestBesideGaneti: node1 has Ganeti before Rolekey, and node2 gets it afterwards. Neither takes
// a port of Ganeti's, and the host keys that Ganeti shares stay.
func TestBesideGaneti(t *testing.T) {
	suite.Require(t, suite.Systems)
	t.Parallel()
	deb := machines.Deb(t)
	set := machines.Debian13.Start(t, "node1", "node2")
	one, two := set.Machines[0], set.Machines[1]
	copyHostKeys(t, one, two, "{rsa,ecdsa}")
	one.Must(t, installGaneti)
	wantTexts(t, "the package", one.Install(t, deb), "Ganeti is installed", "1821")
	one.Must(t, "noded check && "+initCluster)

	two.Install(t, deb)
	two.Must(t, installGaneti+"; apt-get install -qq --reinstall ./rolekey.deb; ! grep -v '^#' /etc/rolekey/*.toml | grep =")
	token := one.Must(t, "rolekey node add node2.example.com")
	if r := run(t, two, "noded join -", token); r.Code != 1 || !strings.Contains(r.Stderr, "is that of ganeti-noded") {
		t.Fatalf("join with Ganeti's ports: %+v", r)
	}
	cure(t, two, rpc.CheckPorts, "ganeti-mond")
	two.Must(t, "noded join -", token)

	const shared = "cat /etc/ssh/ssh_host_{rsa,ecdsa}_key{,.pub} | sha256sum"
	before := two.Must(t, shared)
	if remedy := runHostKeyRemedy(t, one, two); strings.Contains(remedy, "rm ") || two.Must(t, shared) != before {
		t.Errorf("the remedy changes Ganeti's host keys: %s", remedy)
	}
	for _, m := range set.Machines {
		m.Await(t, "ss -Hltn | grep :5081")
		if used := m.Must(t, `ss -Hltn '( sport 1811 or sport 1815 or sport 5080 )'; ss -Hlun sport 1814`); used != "" {
			t.Errorf("%s uses ports of Ganeti's:\n%s", m.Name, used)
		}
	}
}
