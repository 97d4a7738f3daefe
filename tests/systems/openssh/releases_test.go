package openssh

import (
	"net/netip"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/noded/sshdtest"
	"rolekey/noded/system"
	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/suite"
)

// TestReleases runs one cluster with each release. The parts build on each other.
func TestReleases(t *testing.T) {
	suite.Require(t, suite.Systems)
	for _, release := range releases {
		t.Run(release, func(t *testing.T) {
			dir := startCluster(t, fetchSSHD(t, release))
			for _, part := range []struct {
				name string
				run  func(*world)
			}{
				{"logins", func(w *world) { checkLogins(w, release) }},
				{"people", revokePerson},
				{"nodes", revokeNode},
				{"renewal", renewKeys},
				{"switch", switchAuthorize},
			} {
				t.Run(part.name, func(t *testing.T) {
					w := openCluster(t, dir)
					part.run(w)
					w.wantCleanVerify()
				})
			}
		})
	}
}

func checkLogins(w *world, release string) {
	if said := w.runShell("node1", "ssh -v node2 true"); !strings.Contains(said, "remote software version OpenSSH_"+release) {
		w.T.Errorf("another sshd answers:\n%s", said)
	}
	w.Check(w.Login(w.Ctx, w.FindNode("node1"), w.FindNode("node3")))
	w.Check(kit.Denied(w.Login(w.Ctx, w.FindNode("node2"), w.FindNode("node3"))))
}

// revokePerson: alice loses her session, her connection without a session, and her key. Bob, at
// the same address, keeps his.
func revokePerson(w *world) {
	for _, name := range []string{"alice", "bob"} {
		w.runShell("node1", "ssh-keygen -q -t ed25519 -N '' -f /root/"+name+" && scp -qO /root/"+name+" node2:/root/ && gnt-cluster admin add "+name+" --ssh-key /root/"+name+".pub")
	}
	bob := w.openSession("node2", "-i", "/root/bob", "node3")
	session, idle := w.openSession("node2", "-i", "/root/alice", "node3"), w.openIdle("node2", "-i", "/root/alice", "node3")
	w.runShell("node1", "gnt-cluster admin remove alice")
	w.checkEnded(session, idle)
	w.checkEcho(bob)
	w.runShell("node2", "! ssh -o BatchMode=yes -i /root/alice node3 true")
}

func revokeNode(w *world) {
	w.runShell("node1", "gnt-node modify -C yes node2")
	master := w.openSession("node1", "node3")
	session, idle := w.openSession("node2", "node3"), w.openIdle("node2", "node3")
	w.runShell("node2", "cp /var/lib/rolekey/ssh/id /root/former")
	w.runShell("node1", "gnt-node modify -C no node2")
	w.checkEnded(session, idle)
	w.checkEcho(master)
	w.runShell("node2", "! ssh -o BatchMode=yes -i /root/former node3 true")
}

// renewKeys: open connections survive a renewal.
func renewKeys(w *world) {
	session := w.openSession("node1", "node2")
	w.openIdle("node1", "node3")
	w.runShell("node1", "cp /var/lib/rolekey/ssh/id /root/old && gnt-cluster renew-crypto --new-ssh-keys -f")
	w.runShell("node1", "! ssh -F none -o BatchMode=yes -o StrictHostKeyChecking=no -i /root/old node3 true")
	w.checkEcho(session)
	w.runShell("node1", "ssh node2 true && ssh node3 true")
}

// switchAuthorize: with open connections, each switch is complete on all nodes when the command
// ends. The command itself runs in an SSH session on the master.
func switchAuthorize(w *world) {
	session := w.openSession("node1", "node2")
	w.openIdle("node1", "node3")
	for _, way := range []string{"command", "file"} {
		said := w.runShell("node1", "ssh node1 gnt-cluster modify --ssh-authorize="+way)
		for _, node := range []string{"node1", "node2", "node3"} {
			if w.hasNodeKeys(node) != (way == "file") {
				w.T.Errorf("%s does not follow %s:\n%s", node, way, said)
			}
			w.runShell("node1", "ssh "+node+" true")
		}
		w.checkEcho(session)
		w.wantCleanVerify()
	}
}

// TestOpenConnectionsAreDecided: a renewal and a switch wait for the logins that this lists.
func TestOpenConnectionsAreDecided(t *testing.T) {
	suite.Require(t, suite.Systems)
	for _, release := range releases {
		t.Run(release, func(t *testing.T) {
			t.Setenv("ROLEKEY_SSHD", fetchSSHD(t, release))
			const from = "127.66.0.1"
			d := sshdtest.Start(t, sshdtest.OwnAddress(), "", "key")
			check := func(when string, want int) {
				found, err := system.Proc.UndecidedLogins(system.LoginFilter{
					From: []netip.Prefix{netip.MustParsePrefix(from + "/32")}, Local: []netip.Addr{d.Addr.Addr()},
				})
				if err != nil || len(found) != want {
					t.Errorf("%s: %v, %v; want %d undecided", when, found, err, want)
				}
			}
			c, err := d.Connect(from, ssh.PublicKeysCallback(func() ([]ssh.Signer, error) {
				check("before the key", 1)
				return []ssh.Signer{d.Keys["key"]}, nil
			}))
			must(t, err)
			c.Forwards()
			check("without a session", 0)
			c.Runs("echo; exec cat")
			check("with a session", 0)
		})
	}
}

// wantCleanVerify runs verify once, when no work is pending.
func (w *world) wantCleanVerify() {
	w.T.Helper()
	w.WaitUntilIdle()
	w.runShell("node1", "gnt-cluster verify")
}
