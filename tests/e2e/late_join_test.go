package e2e

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/internal/report/remaining"
	"rolekey/noded/sshdtest"
	"rolekey/tests/harness/suite"
)

// TestG4MachinesFindKeysRevokedBeforeTheJoin: node3 joins again, and has then never seen the keys of a
// removed person and of a former candidate. It finds them in the same accounts as it did when it knew
// them, although another account has thousands of keys.
func TestG4MachinesFindKeysRevokedBeforeTheJoin(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := machines(t)
	n := w.FindNode("node3")
	w.addAccounts("git", "app", "deploy")
	w.Check(os.WriteFile(n.File("/etc/ssh/keys-git"), w.makeKeyLines(3000), 0o644))
	w.Check(os.WriteFile(n.File("/etc/ssh/keys-deploy"), w.makeKeyLines(40), 0o644))

	// The many keys add nothing to a removal. Processes are not checked because these machines lack systemd.
	w.hireOnMachines("early")
	says(t, w.admin(0, "gnt-cluster", "admin", "remove", "early", "--yes-do-it").Stderr,
		"sshd refuses it\nRemaining access of early: none found; not checked: processes that sessions have left (node1.example, node2.example, node3.example)\n")

	bob := w.hireOnMachines("latebob")
	w.modify("node2", "-C", "yes")
	w.WaitUntilIdle()
	candidate, err := ssh.ParsePrivateKey(w.rob("node2").SSHKey)
	w.Check(err)
	public, err := os.ReadFile(bob.public)
	w.Check(err)
	w.script("node3", fmt.Sprintf("printf '%s%s' | tee /etc/ssh/keys-app >>/etc/ssh/keys-deploy", public, ssh.MarshalAuthorizedKey(candidate.PublicKey())))
	w.admin(3, "gnt-cluster", "admin", "remove", "latebob", "--yes-do-it")
	w.admin(0, "gnt-node", "modify", "-C", "no", "node2")
	w.WaitUntilIdle()
	before := w.describeAccountEntries()
	if len(before) != 4 {
		t.Fatalf("want two keys in two accounts: %q", before)
	}

	token := w.token("--readd", n.Name)
	w.expect(0, "", n.Name, "", "noded", "leave", "--yes")
	w.expect(0, "is now a node", n.Name, token, "noded", "join", "-")
	w.WaitUntilIdle()
	for _, account := range []string{"app", "deploy"} {
		w.script("node2", fmt.Sprintf("ssh -F /dev/null -i /tmp/latebob -o BatchMode=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null %s@%s true", account, n.Name))
	}
	if after := w.describeAccountEntries(); !slices.Equal(after, before) {
		t.Errorf("after the join:\n%s\nwant:\n%s", strings.Join(after, "\n"), strings.Join(before, "\n"))
	}

	// Deleting the lines closes the entries. node3 cannot offer the key to its sshd, which a repeated
	// removal says, but which does not affect the status.
	w.script("node3", ": >/etc/ssh/keys-app; sed -i '41,$d' /etc/ssh/keys-deploy")
	if list := w.listOnNode3("gnt-cluster remaining", 0); len(list) > 0 {
		t.Errorf("without the lines: %v", list)
	}
	says(t, w.admin(0, "gnt-cluster", "admin", "remove", "latebob").Stderr, "not checked: an sshd or account that was not searched (node3")
	w.WaitUntilIdle()
	says(t, w.admin(0, "gnt-cluster", "status").Stdout, "All is well")
}

// addAccounts creates accounts on node3, whose keys are in /etc/ssh/keys-NAME. The last one can become root.
func (w *world) addAccounts(names ...string) {
	w.T.Cleanup(func() {
		w.script("node3", `for f in passwd group; do text=$(grep -v ':472[0-9]:' /etc/$f); echo "$text" >/etc/$f; done; rm -f /etc/ssh/keys-*`)
	})
	for i, name := range names {
		w.script("node3", fmt.Sprintf("echo '%s:*:%d:%[2]d::/:/bin/sh' >>/etc/passwd", name, 4720+i))
	}
	w.script("node3", "echo 'wheel:x:4729:"+names[len(names)-1]+"' >>/etc/group")
	w.configure(w.FindNode("node3"), "", "Match User "+strings.Join(names, ",")+"\nAuthorizedKeysFile /etc/ssh/keys-%u")
}

func (w *world) makeKeyLines(count int) (text []byte) {
	for range count {
		text = append(text, ssh.MarshalAuthorizedKey(sshdtest.NewKey(w.T).PublicKey())...)
	}
	return text
}

// describeAccountEntries returns the ID, severity, text and remedies of each other-account entry on node3.
func (w *world) describeAccountEntries() (lines []string) {
	w.T.Helper()
	for _, e := range w.listOnNode3("gnt-cluster remaining", 3) {
		if e.Reason == remaining.OtherAccount {
			lines = append(lines, fmt.Sprint(e.ID, " ", e.Holder, " ", e.Severity, " ", e.Detail, " ", e.Remedies))
		}
	}
	slices.Sort(lines)
	return lines
}
