package packages

import (
	"strings"
	"testing"

	"rolekey/tests/machines"
)

// units: the limits of the units keep the daemons from nothing that they have to do.
func units(t *testing.T, s *machines.Set) {
	t.Run("hooks", func(t *testing.T) { hooks(t, s.Machines[0]) })
	t.Run("grants", func(t *testing.T) { grants(t, s.Machines[0], s.Machines[1]) })
	t.Run("sessions", func(t *testing.T) { sessions(t, s) })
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

// hooks: scripts can read people's files, lower their priority and have systemd do the rest.
func hooks(t *testing.T, master *machines.Machine) {
	master.Write(t, "/home/alice/note", "from home", 0o600)
	master.Write(t, "/etc/rolekey/hooks/node-modify-post.d/note", `#!/bin/sh
set -e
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

// sessions: when a person loses access, the running session ends. That of a key that the
// administrator put there goes on, as does the login of another user.
func sessions(t *testing.T, s *machines.Set) {
	master, node, outside := s.Machines[0], s.Machines[1], s.Machines[2]
	for _, who := range []string{"alice", "own", "bob"} {
		outside.Must(t, "ssh-keygen -q -t ed25519 -N '' -f "+who)
	}
	master.Must(t, "gnt-cluster admin add alice --ssh-key -", outside.Must(t, "cat alice.pub"))
	node.Must(t, "cat >>.ssh/authorized_keys", outside.Must(t, "cat own.pub"))
	node.Must(t, "useradd -m bob && install -D -o bob /dev/stdin ~bob/.ssh/authorized_keys", outside.Must(t, "cat bob.pub"))
	for who, user := range map[string]string{"alice": "root", "own": "root", "bob": "bob"} {
		open(t, outside, who, "-i "+who+" "+user+"@"+node.Name+".example.com")
	}
	master.Must(t, "gnt-cluster admin remove --yes-do-it alice")
	outside.Await(t, "! systemctl is-active alice")
	outside.Must(t, "systemctl is-active own bob && systemctl stop own bob")
}

// open starts a session by ssh, as a unit with this name.
func open(t *testing.T, from *machines.Machine, name, to string) {
	t.Helper()
	from.Must(t, "systemd-run --quiet --collect --unit="+name+" --setenv=HOME=/root -p WorkingDirectory=/root -p StandardOutput=file:/run/"+name+
		" ssh -o BatchMode=yes -o IdentitiesOnly=yes "+to+" 'echo open; exec sleep infinity'")
	from.Await(t, "grep open /run/"+name)
}
