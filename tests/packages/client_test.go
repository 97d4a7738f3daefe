package packages

import (
	"strings"
	"testing"

	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
)

// TestClientPackage: an ordinary user of a workstation administers a cluster, and nothing else runs
// there. On a node, the package changes nothing of the package rolekey.
func TestClientPackage(t *testing.T) {
	suite.Require(t, suite.Systems)
	t.Parallel()
	machines.OnSupported(t, func(t *testing.T, system machines.System) {
		deb, client := machines.Deb(t), machines.ClientDeb(t)
		s := system.Start(t, "node1", "node2")
		node, desk := s.Machines[0], s.Machines[1]
		node.Install(t, deb)
		node.Must(t, "rolekey cluster init cluster.example.com --no-recovery-key")
		desk.Install(t, client)
		if got := desk.Must(t, "ls -d /lib/systemd/system/rolekey* /var/lib/rolekey /etc/rolekey 2>/dev/null; getent passwd rolekey; pgrep -l 'noded|masterd'; true"); got != "" {
			t.Errorf("the workstation has parts of a node:\n%s", got)
		}
		administerFromDesk(t, node, desk)

		before := daemons(t, node)
		node.Install(t, client)
		node.Must(t, "gnt-cluster verify && apt-get purge -qq rolekey-client && gnt-cluster verify")
		if after := daemons(t, node); after != before {
			t.Errorf("the client package restarted the daemons: %s, then %s", before, after)
		}
	})
}

func administerFromDesk(t *testing.T, node, desk *machines.Machine) {
	t.Helper()
	asCarol := func(command string, input ...string) string {
		return desk.Must(t, "su - carol -c '"+command+"'", input...)
	}
	desk.Must(t, "useradd -m carol")
	request := asCarol("openssl ecparam -name prime256v1 -genkey -noout -out key && openssl req -new -key key -subj /CN=carol")
	asCarol("cat >cert", node.Must(t, "gnt-cluster admin add carol --csr - --permission read", request))
	if got := asCarol("gnt-node list --rapi https://node1.example.com:5080 --cert cert --key key"); !strings.Contains(got, "node1") {
		t.Errorf("gnt-node list on the workstation:\n%s", got)
	}
	asCarol("rolekey job --help && test -f /usr/share/man/man1/gnt-cluster.1.gz")
}
