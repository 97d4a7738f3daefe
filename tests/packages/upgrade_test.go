package packages

import (
	"testing"

	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/scenario"
)

// higher makes a package with a higher version of the one that is installed, /root/higher.deb.
const higher = `dpkg-deb -R rolekey.deb higher && sed -i 's/^Version: .*/&+1/' higher/DEBIAN/control &&
	dpkg-deb -Znone -b higher higher.deb && rm -r higher`

// upgradeNodes: while one node gets a higher version, the others do not notice. If it is the
// master, another one takes over.
func upgradeNodes(t *testing.T, s *machines.Set) {
	first, others := master(t, s)
	node, other := others[0], others[1]
	for _, m := range []*machines.Machine{first, node} {
		m.Must(t, higher)
	}
	node.Must(t, "echo 'log_level = \"debug\"' >>/etc/rolekey/noded.toml")
	before, running := scenario.AwaitHealth(t, first), daemons(t, first)+daemons(t, other)
	old := daemons(t, node)

	scenario.OpenSession(t, first, "session", node.Name+".example.com")
	name := other.Name + ".example.com"
	// A change exits with 3 only if it names the node that is restarting.
	change := " " + name + " busy >/run/said 2>&1 || { [ $? = 3 ] && grep " + node.Name + " /run/said; } || exit; "
	repeat(t, first, "gnt-node add-tags"+change+"gnt-node remove-tags"+change+"ssh "+name+" true")
	node.Must(t, "apt-get install -qq ./higher.deb")
	repeated(t, first)
	first.Must(t, "systemctl is-active session && systemctl stop session")

	if daemons(t, node) == old {
		t.Error("the daemons were not started again")
	}
	if after := scenario.AwaitHealth(t, first); after != before || daemons(t, first)+daemons(t, other) != running {
		t.Errorf("the upgrade of %s changed other nodes:\n%s", node.Name, after)
	}
	if got := node.Must(t, "tail -n 1 /etc/rolekey/noded.toml"); got != "log_level = \"debug\"\n" {
		t.Errorf("the configuration ends with %q", got)
	}

	repeat(t, other, "ssh "+node.Name+".example.com true")
	first.Must(t, "apt-get install -qq ./higher.deb")
	next, _ := master(t, s)
	scenario.AwaitHealth(t, next)
	repeated(t, other)
	other.Must(t, "ping -c 1 192.0.2.9") // the cluster address is where the master is
}

// repeat runs commands in the background, again and again, until one fails.
func repeat(t *testing.T, m *machines.Machine, commands string) {
	t.Helper()
	m.Must(t, "systemd-run --quiet --unit=repeat --setenv=HOME=/root sh -ec 'while :; do "+commands+"; done'")
}

// repeated ends what repeat began. None of the commands may have failed.
func repeated(t *testing.T, m *machines.Machine) {
	t.Helper()
	m.Must(t, "systemctl is-active repeat || { journalctl -n 20 -u repeat; exit 1; }; systemctl stop repeat")
}
