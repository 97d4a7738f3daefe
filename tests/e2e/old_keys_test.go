package e2e

import (
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

// TestMachinesOldKeys uses real logins to check what commands say about the keys that they
// replace. Each step builds on the previous one.
func TestMachinesOldKeys(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := startLockable(t, 2, 2)
	want := func(step, script string, texts ...string) {
		t.Helper()
		out := w.script("node1", "cd /root; exec 2>&1\n"+script)
		for _, text := range texts {
			if !strings.Contains(out, text) {
				t.Fatalf("%s: want %q, got:\n%s", step, text, out)
			}
		}
		t.Logf("%s:\n%s", step, out)
	}
	const tryOldKey = `ssh -F none -o BatchMode=yes -o IdentitiesOnly=yes -i old node2.example echo logged in || true`

	want("a hand-written line has the key", `install -m 600 /var/lib/rolekey/ssh/id old
echo "$(ssh-keygen -y -f old | cut -d' ' -f1,2) by-hand" | ssh node2 'cat >>.ssh/authorized_keys'
gnt-cluster renew-crypto --new-ssh-keys --node node1 || echo "renewal: $?"
gnt-cluster renew-crypto --resume || echo "resume: $?"
`+tryOldKey, "renewal: 3", "resume: 3", "a line that Rolekey did not write", "logged in")

	want("the line is deleted", `ssh node2 "sed -i '/ by-hand$/d' .ssh/authorized_keys"
gnt-cluster renew-crypto --new-ssh-keys
`+tryOldKey, "Permission denied")

	want("SSH management is turned on after autolock", `ssh-keygen -q -t ed25519 -N "" -f alice
gnt-cluster modify --ssh-setup=no
gnt-cluster admin add alice --recipient alice.pub
gnt-cluster modify --autolock=yes --identity alice
gnt-cluster modify --ssh-setup=yes
gnt-cluster command -M 'echo key files: $(grep -rl "PRIVATE KEY" /var/lib/rolekey/ssh | wc -l)'`,
		"node1.example: key files: 0", "node2.example: key files: 0")
}
