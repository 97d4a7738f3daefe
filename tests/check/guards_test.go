package check

import (
	"fmt"
	"strings"
	"testing"

	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
)

// guard is a program that blocks the addresses of clients whose logins fail.
type guard struct {
	name   string
	start  string // configures and starts it
	banned string // prints the addresses that it blocks
}

var guards = []guard{
	{
		name:   "sshguard",
		start:  "echo 'LogLevel VERBOSE' >/etc/ssh/sshd_config.d/log.conf && systemctl restart ssh sshguard",
		banned: "nft list set ip sshguard attackers",
	},
	{
		name: "fail2ban",
		// Without ignoreself it also counts what a node does to its own sshd, as sshguard does.
		start:  `printf '[sshd]\nenabled = true\nmode = aggressive\nignoreself = false\n' >/etc/fail2ban/jail.local && systemctl restart fail2ban`,
		banned: "fail2ban-client get sshd banip",
	},
}

// TestGuardsBanNoNode: Debian's sshguard and fail2ban block no node during twenty runs of verify, under
// all SSH settings. They do block one for verify --failing-logins.
func TestGuardsBanNoNode(t *testing.T) {
	suite.Require(t, suite.Systems)
	deb := machines.Deb(t)
	for _, g := range guards {
		t.Run(g.name, func(t *testing.T) {
			nodes := startGuarded(t, deb, g)
			master := nodes[0]
			for _, change := range []string{
				"modify --ssh-reach=none", "modify --ssh-reach=master --ssh-key-mode=shared", "modify --ssh-reach=candidates --ssh-authorize=command",
				"modify --ssh-key-mode=per-candidate", "renew-crypto --new-ssh-keys -f",
			} {
				master.MustWhenIdle(t, "gnt-cluster "+change)
				master.MustWhenIdle(t, "for run in 1 2 3 4; do gnt-cluster verify || exit; done")
			}
			changeHostKey(t, nodes[2])
			wantTexts(t, "verify", master.MustWhenIdle(t, "gnt-cluster verify --all-pairs"), "4 logins succeeded", "and 3 unauthorized logins")
			for _, m := range nodes {
				wantNoNodeBanned(t, m, g)
			}
			// The control runs in the background, because a ban can make verify hang.
			master.Must(t, "systemd-run -q -u control sh -c 'while :; do gnt-cluster verify --failing-logins --all-pairs; done'")
			t.Log(nodes[1].Await(t, g.banned+" | grep -F 192.0.2."))
		})
	}
}

// startGuarded returns a cluster of two candidates and a regular node. The guard sees the joins, too.
func startGuarded(t *testing.T, deb string, g guard) []*machines.Machine {
	nodes := machines.Debian13.With("fail2ban", "nftables", "python3-systemd", "sshguard").Start(t, "node1", "node2", "node3").Machines
	for _, m := range nodes {
		m.Must(t, "systemctl stop sshguard fail2ban && "+g.start)
		m.Await(t, g.banned)
		m.Install(t, deb)
	}
	nodes[0].Must(t, initCluster+" --candidate-pool-size=2")
	for _, m := range nodes[1:] {
		m.Must(t, "noded join -", nodes[0].Must(t, "gnt-node add "+m.Name+".example.com"))
	}
	return nodes
}

// changeHostKey makes noded ask its sshd for the host key.
func changeHostKey(t *testing.T, m *machines.Machine) {
	m.Must(t, "rm /etc/ssh/ssh_host_* && ssh-keygen -A && systemctl restart ssh rolekey-noded")
	m.Await(t, "journalctl -u rolekey-noded | grep 'the master has taken the host keys'")
}

// wantNoNodeBanned fails logins from an address that no node has. When that is banned, the guard has
// read all that sshd logged before.
func wantNoNodeBanned(t *testing.T, m *machines.Machine, g guard) {
	t.Helper()
	const marker = "198.51.100.1"
	if log := m.Must(t, `journalctl -u ssh | grep -E 'Failed|preauth' | grep -v Postponed | grep -F 192.0.2. || true`); log != "" {
		t.Errorf("sshd of %s has logged failures of nodes:\n%s", m.Name, log)
	}
	m.Must(t, "ip address add "+marker+"/32 dev lo")
	// A ban may drop the packets of an open connection.
	fail := "timeout 5 ssh -b " + marker + " -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null unknown@" + marker
	if banned := m.Await(t, fmt.Sprintf("%s; %s | grep -F %s && %[2]s", fail, g.banned, marker)); strings.Contains(banned, "192.0.2.") {
		t.Errorf("%s on %s has banned a node:\n%s", g.name, m.Name, banned)
	}
}
