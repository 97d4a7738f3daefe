package packages

import (
	"strings"
	"testing"

	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/scenario"
)

// units: the limits of the units keep the daemons from nothing that they have to do.
func units(t *testing.T, s *machines.Set) {
	if said := s.Machines[0].Must(t, "cd /usr/lib/systemd/system && systemd-analyze verify --man=no rolekey-* 2>&1"); strings.Contains(said, "rolekey") {
		t.Errorf("this systemd does not understand the units:\n%s", said)
	}
	t.Run("hooks", func(t *testing.T) { hooks(t, s.Machines[0]) })
	t.Run("grants", func(t *testing.T) { grants(t, s.Machines[0], s.Machines[1]) })
	t.Run("revoke a person", func(t *testing.T) { scenario.RevokePerson(t, s) })
	t.Run("revoke a node", func(t *testing.T) { scenario.RevokeNode(t, s) })
	t.Run("logins by noded", func(t *testing.T) {
		s.Machines[0].Must(t, "gnt-cluster modify --ssh-authorize=command")
		s.Machines[0].Must(t, "ssh node2.example.com true")
		if got := s.Machines[1].Must(t, "cat .ssh/authorized_keys"); strings.Contains(got, "node1") {
			t.Errorf("node2 still lists the key of node1:\n%s", got)
		}
	})
	s.Machines[2].Must(t, "ping -c 1 192.0.2.9") // the cluster address
	for _, m := range s.Machines {               // on other nodes than the master, it does nothing
		m.Must(t, "systemctl start rolekey-verify")
	}
	s.Machines[0].Must(t, "journalctl -u rolekey-verify | grep 'No errors'")
}

// hooks: scripts can read people's files but not change them, lower their priority and have systemd
// do the rest.
func hooks(t *testing.T, master *machines.Machine) {
	master.Write(t, "/run/user/1234/note", "", 0o600)
	master.Write(t, "/home/alice/note", "from home", 0o600)
	master.Write(t, "/etc/rolekey/hooks/node-modify-post.d/note", `#!/bin/sh
set -e
if touch /home/alice/note || ls /run/user/*; then exit 1; fi
note=$(nice ionice -c 3 cat /home/alice/note)
systemd-run --wait --quiet sh -c "echo $note >/var/tmp/note"
`, 0o755)
	master.Must(t, "gnt-node modify -D yes node3.example.com && gnt-node modify -D no -C yes node3.example.com")
	if got := master.Must(t, "cat /var/tmp/note"); got != "from home\n" {
		t.Errorf("the hook wrote %q", got)
	}
}

// grants: a service gets a certificate that only its group can read, and is reloaded.
func grants(t *testing.T, master, node *machines.Machine) {
	node.Write(t, "/etc/systemd/system/app.service", `[Service]
User=app
StateDirectory=app
ExecStart=/bin/sleep infinity
ExecReload=/bin/cp /var/lib/rolekey/grants/app/cert.pem /var/lib/app/
`, 0o644)
	node.Must(t, "useradd --system app && systemctl start app")
	master.Write(t, "/root/grants.toml", `[authority.services]
[grant.app]
to = ["node:`+node.Name+`.example.com"]
certificate = "services"
group = "app"
reload = "app.service"
`, 0o600)
	master.Must(t, "gnt-cluster grants apply /root/grants.toml")
	node.Await(t, "grep CERTIFICATE /var/lib/app/cert.pem")
	if got := node.Must(t, "stat -Lc '%a %U %G' /var/lib/rolekey/grants/app/key.pem"); got != "640 root app\n" {
		t.Errorf("the service's key is %s", got)
	}
}
