package check

import (
	"strings"
	"testing"

	"rolekey/rpc"
	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/suite"
)

//testsum:alone these tests start real daemons
//testsum:noquick

// releasedSandbox has the settings of release 0.2, with which systemd 257 leaves /root read-only.
const releasedSandbox = "ProtectHome=tmpfs\nBindPaths=-/root\nBindReadOnlyPaths=-/home"

// TestCheck: two machines get faults before and after they become a cluster. The parts build on
// each other.
func TestCheck(t *testing.T) {
	suite.Require(t, suite.Systems)
	t.Parallel()
	deb := machines.Deb(t)
	set := machines.Debian13.Start(t, "node1", "node2")
	one, two := set.Machines[0], set.Machines[1]
	for _, m := range set.Machines {
		m.Install(t, deb)
		if reply := runCheck(t, m); !reply.OK || reply.Member {
			t.Fatalf("a clean machine: %+v", reply)
		}
	}
	for _, part := range []struct {
		name string
		run  func(t *testing.T, one, two *machines.Machine)
	}{
		{"faults", cureFaults},
		{"init", initWithFaults},
		{"join", joinWithFaults},
		{"node", cureNode},
		{"host keys", cureHostKeys},
		{"no logins between nodes", cureWithoutReach},
		{"no SSH", initWithoutSSH},
	} {
		if !t.Run(part.name, func(t *testing.T) { part.run(t, one, two) }) {
			return
		}
	}
}

const (
	sshdDropIn = "/etc/ssh/sshd_config.d/10-test.conf"
	resetSSHD  = "rm -f " + sshdDropIn + "; cp /root/sshd_config /etc/ssh/; systemctl reset-failed; systemctl restart ssh"
	otherBlock = "# BEGIN ROLEKEY 6ab2793f-0793-4850-9d3c-e7fc2bedef7f\\n# END ROLEKEY 6ab2793f-0793-4850-9d3c-e7fc2bedef7f\\n"
)

var faults = []struct {
	inject string
	check  rpc.CheckName
	text   string
}{
	{"chmod g+w /root", rpc.CheckFiles, "mode 07"},
	{"mkdir -p /root/.ssh; touch /srv/keys; ln -sf /srv/keys /root/.ssh/authorized_keys; echo 'AuthorizedKeysFile .ssh/authorized_keys' >" + sshdDropIn, rpc.CheckFiles, "symbolic link"},
	{"mount --bind -o ro /etc/ssh/ssh_config.d /etc/ssh/ssh_config.d; systemctl restart rolekey-noded", rpc.CheckFiles, "ssh_config.d/50-rolekey.conf: read-only"},
	{"chmod 777 /var/lib/rolekey/ssh", rpc.CheckModes, "mode 0777"},
	{"echo 'PermitRootLogin no' >" + sshdDropIn, rpc.CheckSSHD, "PermitRootLogin no"},
	{"printf 'Match User root\\nPubkeyAuthentication no\\n' >" + sshdDropIn, rpc.CheckSSHD, "PubkeyAuthentication no"},
	{"echo 'AllowUsers deploy' >" + sshdDropIn, rpc.CheckSSHD, "AllowUsers deploy"},
	{"echo 'AuthorizedKeysFile none' >" + sshdDropIn, rpc.CheckSSHD, "AuthorizedKeysFile none"},
	{"systemctl stop ssh", rpc.CheckSSHD, "sshd does not listen"},
	{"sed -i 's/^Include.*/LogLevel ERROR/' /etc/ssh/sshd_config", rpc.CheckSessions, "ExposeAuthInfo"},
	{"printf '" + otherBlock + "' >>/root/.ssh/authorized_keys", rpc.CheckSharing, "of cluster 6ab2793f"},
}

// cureFaults: each fault of a machine in no cluster is found, and its remedy cures it.
func cureFaults(t *testing.T, _, m *machines.Machine) {
	m.Must(t, "cp /etc/ssh/sshd_config /root/")
	for _, f := range faults {
		m.Must(t, f.inject)
		cure(t, m, f.check, f.text)
		m.Must(t, resetSSHD)
	}
	for _, settings := range []string{"ReadOnlyPaths=/root/.ssh", "ProtectHome=yes", "InaccessiblePaths=/root"} {
		restrict(t, m, settings)
		m.Must(t, "! noded check | grep 'WARNING: check sharing:'") // these mounts are the sandbox's
		cure(t, m, rpc.CheckFiles, "noded cannot write /root/.ssh/authorized_keys")
	}
	m.Must(t, "systemctl stop rolekey-noded")
	if reply := runCheck(t, m); reply.OK || len(reply.Unchecked) != 1 || !strings.Contains(reply.Unchecked[0].Reason, "systemctl start rolekey-noded") {
		t.Errorf("without the daemon: %+v", reply)
	}
	m.Must(t, "systemctl start rolekey-noded")
}

const listState = "find /var/lib/rolekey /root/.ssh /etc/ssh -printf '%p %T@\\n' 2>&1 | sort"

// statusNamesKeys may fail at first: noded status waits 200 ms for its probe, and then shows the previous result.
const statusNamesKeys = "noded status >said && grep 'ERROR: .*noded cannot write /root/.ssh/authorized_keys' said"

// initWithFaults: init refuses taken ports, and warns of a key file that noded cannot write.
func initWithFaults(t *testing.T, m, _ *machines.Machine) {
	restrict(t, m, releasedSandbox)
	holdPort(t, m, "rpc", "Stream", "1811")
	holdPort(t, m, "gossip", "Datagram", "0.0.0.0:1813")
	before := m.Must(t, listState)
	r := run(t, m, initCluster)
	wantTexts(t, "init", r.Stderr, "port 1811/tcp, for noded, is taken by systemd-socket-", "port 1813/udp")
	if after := m.Must(t, listState); r.Code != 1 || after != before {
		t.Fatalf("init ends with %d, and changes\n%sinto\n%s", r.Code, before, after)
	}
	m.Must(t, r.Stderr[strings.Index(r.Stderr, "f=/etc/rolekey"):])
	r = run(t, m, initCluster)
	wantTexts(t, "init", r.Stderr, "noded cannot write /root/.ssh/authorized_keys", "ReadWritePaths")
	if r.Code != 0 {
		t.Fatalf("init: %+v", r)
	}
	m.Await(t, statusNamesKeys)
	cure(t, m, rpc.CheckFiles, "read-only file system")
	m.MustWhenIdle(t, "grep -q rolekey: /root/.ssh/authorized_keys && gnt-cluster verify && ! noded status | grep ERROR")
}

// joinWithFaults: a refused join leaves the join token good.
func joinWithFaults(t *testing.T, master, m *machines.Machine) {
	restrict(t, m, "")
	token := master.Must(t, "gnt-node add node2.example.com")
	holdPort(t, m, "api", "Stream", "192.0.2.12:5080")
	m.Must(t, "systemctl stop rolekey-masterd")
	holdPort(t, m, "metrics", "Stream", "127.0.0.1:1815")
	m.Must(t, "systemctl start rolekey-masterd")
	before := m.Must(t, listState)
	r := run(t, m, "noded join -", token)
	if after := m.Must(t, listState); r.Code != 1 || after != before || !strings.Contains(r.Stderr, "port 5080/tcp") || strings.Contains(r.Stderr, "1815") {
		t.Fatalf("join: %+v; it changes\n%sinto\n%s", r, before, after)
	}
	cure(t, m, rpc.CheckPorts, "port 1815/tcp, for the metrics of masterd, is taken")
	m.Must(t, "mkdir -m 700 /srv/shared; ssh-keygen -qt ed25519 -N '' -C mine -f mine; cp mine.pub /srv/shared/authorized_keys2; mount --bind /srv/shared /root/.ssh; systemctl restart rolekey-noded")
	r = run(t, m, "noded join -", token)
	if wantTexts(t, "join", r.Stderr, "comes from a mount on /root/.ssh"); r.Code != 0 {
		t.Fatalf("join: %+v", r)
	}
	master.Await(t, "gnt-cluster verify | grep 'WARNING: node node2.*shared with another node'")
	cure(t, m, rpc.CheckSharing, "/srv/shared")
	master.MustWhenIdle(t, verifyClean+" && ssh node2 true")
	m.Must(t, "ssh -F none -i mine -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null localhost true")
}

const verifyClean = `gnt-cluster verify >/root/said && ! grep -E 'WARNING: node' /root/said`

// cureNode: faults that a node gets later.
func cureNode(t *testing.T, master, m *machines.Machine) {
	restrict(t, master, releasedSandbox) // its files have the right content, and no write fails
	master.Await(t, statusNamesKeys)
	master.Await(t, "! gnt-cluster verify >said && grep 'ERROR: node node1.*read-only file system' said")
	cure(t, master, rpc.CheckFiles, "read-only file system")

	m.Must(t, "systemctl stop rolekey-noded")
	holdPort(t, m, "rpc", "Stream", "1811")
	m.Must(t, "systemctl start rolekey-noded")
	for _, f := range runCheck(t, m).Findings {
		wantTexts(t, "a node whose port is taken", f.Text, "port 1811/tcp")
		wantTexts(t, "the remedy", m.Must(t, f.Remedy), "sleep infinity") // also after a connection has started it
	}
	m.Must(t, "systemctl stop rpc")
	master.MustWhenIdle(t, verifyClean)

	m.Must(t, "echo 'PubkeyAcceptedAlgorithms ecdsa-sha2-nistp256' >"+sshdDropIn+"; systemctl restart ssh")
	reply := runCheck(t, m)
	if len(reply.Findings) != 1 || !strings.Contains(reply.Findings[0].Text, "ssh-ed25519") {
		t.Fatalf("without Ed25519: %+v", reply)
	}
	if r := run(t, master, reply.Findings[0].Remedy); r.Code != 0 {
		t.Fatalf("%s: %+v", reply.Findings[0].Remedy, r)
	}
	m.Await(t, "noded check")
	master.Must(t, "ssh-keygen -qt ed25519 -N '' -f alice; gnt-cluster admin add alice --ssh-key alice.pub")
	m.Await(t, "noded check | grep 'a key of administrator alice does not work'")
	m.Must(t, "rm "+sshdDropIn+"; systemctl restart ssh")
}

// cureHostKeys: verify's remedy for equal host keys changes them.
func cureHostKeys(t *testing.T, master, m *machines.Machine) {
	copyHostKeys(t, master, m, "*")
	runHostKeyRemedy(t, master, m)
	const list = "cut -d' ' -f2 /etc/ssh/ssh_host_*.pub"
	for key := range strings.Lines(master.Must(t, list)) {
		if strings.Contains(m.Must(t, list), key) {
			t.Errorf("both nodes still have %s", key)
		}
	}
}

func copyHostKeys(t *testing.T, from, to *machines.Machine, kinds string) {
	t.Helper()
	to.Must(t, "base64 -d | tar xC /etc/ssh; systemctl reset-failed; systemctl restart ssh", from.Must(t, "cd /etc/ssh; tar c ssh_host_"+kinds+"_key* | base64"))
}

// runHostKeyRemedy runs on node2 what verify advises, after which verify must be clean.
func runHostKeyRemedy(t *testing.T, master, m *machines.Machine) (remedy string) {
	t.Helper()
	return runHostKeyRemedyAndLogin(t, master, m, "ssh node2 true")
}

// runHostKeyRemedyAndLogin is like runHostKeyRemedy. login is a command with which master then logs in
// to node2.
func runHostKeyRemedyAndLogin(t *testing.T, master, m *machines.Machine, login string) (remedy string) {
	t.Helper()
	remedy = master.Await(t, `rolekey cluster verify -v | grep -A1 'node2.*each could impersonate' | sed -n 's/.*remedy: to replace the shared keys (.*), on node2.example.com: //p' | grep -m1 .`)
	m.Must(t, remedy)
	master.MustWhenIdle(t, "rolekey node accept-host-keys --force node2.example.com")
	master.MustWhenIdle(t, strings.ReplaceAll(verifyClean, "gnt-", "rolekey ")+" && "+login)
	return remedy
}

// initWithoutSSH: a cluster that leaves SSH alone hears nothing about it.
func initWithoutSSH(t *testing.T, _, m *machines.Machine) {
	m.Must(t, "noded leave --yes --yes-do-it; echo 'PermitRootLogin no' >"+sshdDropIn)
	restrict(t, m, releasedSandbox)
	m.Must(t, "! noded check && noded check --no-ssh-setup")
	if r := run(t, m, initCluster+" --no-ssh-setup"); r.Code != 0 || r.Stderr != "" {
		t.Errorf("init: %+v", r)
	}
	m.Must(t, "noded check && ! noded status | grep ERROR")
}
