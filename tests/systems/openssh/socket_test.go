package openssh

import (
	"strings"
	"testing"

	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
)

// onDemand leaves the port to the unit ssh.socket of the system.
const onDemand = "systemctl disable --now ssh.service && systemctl enable --now ssh.socket"

// keepRunDir is the remedy of docs/troubleshooting.rst for Debian 11. There the end of each connection
// removes /run/sshd, which the others still need.
const keepRunDir = `mkdir /etc/systemd/system/ssh@.service.d &&
	printf '[Service]\nRuntimeDirectoryPreserve=yes\n' >/etc/systemd/system/ssh@.service.d/override.conf && systemctl daemon-reload`

// perConnection starts one sshd for each connection.
const perConnection = `systemctl disable --now ssh.service
	printf '[Socket]\nListenStream=22\nAccept=yes\n' >/etc/systemd/system/each.socket
	printf '[Service]\nExecStart=-/usr/sbin/sshd -i\nStandardInput=socket\nRuntimeDirectory=sshd\nRuntimeDirectoryPreserve=yes\n' >/etc/systemd/system/each@.service
	systemctl daemon-reload && systemctl start each.socket`

// TestSocketActivation: systemd listens for sshd, on node1 and node2 by ssh.socket and on node3 with
// Accept=yes. Debian 11 has that in ssh.socket, too.
func TestSocketActivation(t *testing.T) {
	suite.Require(t, suite.Systems)
	for _, system := range []machines.System{machines.Debian11, machines.Debian13} {
		t.Run(system.Name, func(t *testing.T) { runOnDemand(t, system) })
	}
}

func runOnDemand(t *testing.T, system machines.System) {
	deb := machines.Deb(t)
	set := system.Start(t, "node1", "node2", "node3")
	master := set.Machines[0]
	for i, m := range set.Machines {
		if system.Name == machines.Debian11.Name {
			m.Must(t, keepRunDir)
		}
		m.Must(t, []string{onDemand, onDemand, perConnection}[i])
		m.Install(t, deb)
	}
	master.Must(t, "rolekey cluster init cluster.example.com --no-recovery-key")
	for _, m := range set.Machines[1:] {
		m.Must(t, "noded join -", master.Must(t, "rolekey node add "+m.Name+".example.com"))
	}
	master.MustWhenIdle(t, "gnt-cluster verify")
	master.Must(t, "ssh-keygen -q -t ed25519 -N '' -f /root/alice && ssh-keygen -q -t ed25519 -N '' -f /root/bob && gnt-cluster admin add alice --ssh-key /root/alice.pub && gnt-cluster admin add bob --ssh-key /root/bob.pub")
	for _, m := range set.Machines {
		openConnections(t, master, m.Name, "root", "")
		openConnections(t, master, m.Name, "alice", "-i /root/alice")
	}
	switchOften(t, set)
	master.Must(t, "gnt-cluster renew-crypto --new-ssh-keys -f")
	master.Must(t, "gnt-cluster admin remove alice")
	master.Await(t, "! systemctl is-active 'alice-*'")
	if left := master.Must(t, "systemctl is-active 'root-*'"); left != strings.Repeat("active\n", 6) {
		t.Errorf("root's connections:\n%s", left)
	}
	master.MustWhenIdle(t, "gnt-cluster verify")
}

// openConnections opens a session and a connection without one, as units whose names begin with who.
func openConnections(t *testing.T, from *machines.Machine, to, who, options string) {
	t.Helper()
	for kind, args := range map[string]string{"session": to + " sleep infinity", "idle": "-N " + to} {
		unit := who + "-" + kind + "-" + to
		from.Must(t, "systemd-run --unit "+unit+" --setenv SHELL=/bin/sh ssh -o PermitLocalCommand=yes -o 'LocalCommand=touch /run/"+unit+"' "+options+" "+args)
		from.Await(t, "test -e /run/"+unit)
	}
}

// switchOften: each switch ends the listener, and systemd starts it only five times in ten seconds.
// So noded postpones some, and the logins wait for that: one that begins as the listener ends can fail.
func switchOften(t *testing.T, set *machines.Set) {
	t.Helper()
	master := set.Machines[0]
	for range 4 {
		for _, way := range []string{"command", "file"} {
			master.Must(t, "ssh node1 gnt-cluster modify --ssh-authorize="+way)
			master.MustWhenIdle(t, "ssh node2 true && ssh node3 true")
		}
	}
	master.Must(t, "ssh node1 gnt-cluster modify --ssh-authorize=command")
	for _, m := range set.Machines {
		m.Await(t, `! grep 'from=' /root/.ssh/authorized_keys`)
		master.Must(t, "ssh "+m.Name+" true")
	}
}
