package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"rolekey/tests/harness/kit"
	"rolekey/tests/harness/lab"
	"rolekey/tests/harness/suite"
)

// TestMachinesNoReach: with ssh_reach=none sessions of nodes end and those of people go on.
// Verify finds the candidates' keys, and the commands that use ssh say why they fail.
func TestMachinesNoReach(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := machines(t)
	master, n := w.FindNode("node1"), w.FindNode("node3")
	w.byDefaultAtTheEnd()
	alice := w.hireOnMachines("alice")
	person, own := w.visit(keypair{private: "/tmp/alice"}, "node2", n.Name), w.session(master, n, "22")

	w.admin(0, "gnt-cluster", "modify", "--ssh-reach=none")
	w.ended(map[string]*lab.Process{"of the master": own})
	if !person.alive() {
		t.Error("the session of a person has ended")
	}
	w.Check(person.Stdin.Close())
	w.comesIn(alice, "node2", n.Name)
	w.Check(kit.Denied(w.tryStolen([]byte(secret(master)), master, n)))
	for _, command := range [][]string{{"gnt-cluster", "ssh", n.Name}, {"gnt-cluster", "command", "true"}} {
		if r := w.admin(1, command...); !strings.Contains(r.Stderr, "--ssh-reach=none") {
			t.Errorf("%s: %s", command, r.Stderr)
		}
	}

	public, err := os.ReadFile(master.File("/var/lib/rolekey/ssh/id.pub"))
	w.Check(err)
	w.Check(w.shell(n.Name, fmt.Sprintf("echo '%s copy' >>/root/.ssh/authorized_keys", strings.Join(strings.Fields(string(public))[:2], " "))))
	w.wantVerify(1, "A line that Rolekey did not write contains the cluster key")
	if text := strings.Join(w.verify(1, "--failing-logins").Lines, "\n"); !strings.Contains(text, "says that it can log in here as root, although ssh_reach is none") {
		t.Errorf("with the master's key in a line of the site:\n%s", text)
	}
	w.Check(w.shell(n.Name, "sed -i '/ copy$/d' /root/.ssh/authorized_keys"))
	if text := strings.Join(w.verify(0).Lines, "\n"); !strings.Contains(text, "3 unauthorized logins") || strings.Contains(text, "WARNING") {
		t.Error(text)
	}

	for _, way := range []string{"command", "file"} {
		w.admin(0, "gnt-cluster", "modify", "--ssh-authorize="+way)
		w.VerifyCluster()
		w.comesIn(alice, "node2", n.Name)
		w.Check(kit.Denied(w.tryStolen([]byte(secret(master)), master, n)))
	}

	// Proxmox links the file to one that all nodes share.
	restore := "rm /root/.ssh/authorized_keys /root/.ssh/authorized_keys2; mv /root/.ssh/shared /root/.ssh/authorized_keys"
	w.Check(w.shell(n.Name, "cd /root/.ssh && sed '/ROLEKEY/d;/ rolekey:/d' authorized_keys >shared && ln -sf shared authorized_keys"))
	w.Check(w.Kill(w.Ctx, n.Name, lab.Noded))
	w.Check(w.Start(w.Ctx, n.Name))
	t.Cleanup(func() {
		w.Check(w.Kill(w.Ctx, n.Name, lab.Noded))
		w.Check(w.shell(n.Name, restore))
		w.Check(w.Start(w.Ctx, n.Name))
		w.WaitUntilIdle()
	})
	w.WaitUntilIdle()
	w.comesIn(w.hireOnMachines("bob"), "node2", n.Name)
	w.VerifyCluster()
}
