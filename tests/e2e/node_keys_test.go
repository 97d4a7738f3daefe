package e2e

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"rolekey/internal/report/remaining"
	"rolekey/tests/harness/agreement"
	"rolekey/tests/harness/suite"
)

// TestG4MachinesCopiesOfANodesKey: node3 has copies of root's key file from the time when node2 was a
// candidate. They are listed when node2 has lost the role, and a renewal alone causes no error.
func TestG4MachinesCopiesOfANodesKey(t *testing.T) {
	suite.Require(t, suite.Slow)
	for _, mode := range []string{"per-candidate", "shared"} {
		t.Run(mode, func(t *testing.T) {
			w := machines(t)
			w.undo("gnt-cluster modify --ssh-key-mode=per-candidate")
			w.admin(0, "gnt-cluster", "modify", "--ssh-key-mode="+mode)
			w.modify("node2", "-C", "yes")
			w.WaitUntilIdle()
			key := secret(w.FindNode("node2"))
			w.copyRootsKeys()
			w.admin(0, "gnt-cluster", "renew-crypto", "--new-ssh-keys", "--force")
			if w.listOnNode3("gnt-cluster verify", 0).IsPending() {
				t.Error("a renewal leaves something open")
			}

			w.script("node2", fmt.Sprintf("umask 077; echo '%s' >/tmp/saved", key))
			w.script("node2", "ssh -F /dev/null -i /tmp/saved -o BatchMode=yes -o IdentitiesOnly=yes -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null deploy@node3.example true; s=$?; rm /tmp/saved; exit $s")
			w.admin(3, "gnt-node", "modify", "-C", "no", "node2")
			w.WaitUntilIdle()
			w.WantAgreement(agreement.Failure{Code: "remaining-other-account", Node: "node3"})
			w.WantAgreement(agreement.Failure{Code: "remaining-sshd-accepts", Node: "node3"})
			for command, code := range map[string]int{"gnt-cluster remaining": 3, "gnt-cluster verify": 1} {
				list := w.listOnNode3(command, code)
				w.wantNodeEntry(list, remaining.OtherAccount, remaining.Waiting, "the account deploy has the key")
				w.wantNodeEntry(list, remaining.SSHDAccepts, remaining.Open, "accepts the key")
			}

			w.script("node3", ": >/etc/ssh/cached; rm /tmp/deploy/.ssh/authorized_keys")
			if list := w.listOnNode3("gnt-cluster verify", 0); len(list) > 0 {
				t.Errorf("without the copies: %v", list)
			}
		})
	}
}

// copyRootsKeys gives node3 an account with sudo that has root's lines, and an AuthorizedKeysCommand that
// prints their keys. Those have no from=, which would keep noded's offer out.
func (w *world) copyRootsKeys() {
	w.T.Cleanup(func() {
		w.script("node3", `for f in passwd group; do text=$(grep -v deploy /etc/$f); echo "$text" >/etc/$f; done; rm -r /tmp/deploy /etc/ssh/cached`)
	})
	w.script("node3", `echo 'deploy:*:4711:4711::/tmp/deploy:/bin/sh' >>/etc/passwd
echo 'wheel:x:4711:deploy' >>/etc/group
install -d -o 4711 /tmp/deploy /tmp/deploy/.ssh
install -o 4711 -m 600 /root/.ssh/authorized_keys /tmp/deploy/.ssh/
grep -o 'ssh-ed25519 [^ ]*' /root/.ssh/authorized_keys >/etc/ssh/cached`)
	w.configure(w.FindNode("node3"), "", "Match User root\nAuthorizedKeysCommand /bin/cat /etc/ssh/cached\nAuthorizedKeysCommandUser root")
}

// listOnNode3 runs a command with --json, and returns the remaining access on node3.
func (w *world) listOnNode3(command string, code int) remaining.List {
	w.T.Helper()
	var out struct{ Remaining remaining.List }
	w.Check(json.Unmarshal([]byte(w.admin(code, strings.Fields(command+" --json")...).Stdout), &out))
	return slices.DeleteFunc(out.Remaining, func(e remaining.Entry) bool { return string(e.Node) != w.FindNode("node3").Name })
}

func (w *world) wantNodeEntry(list remaining.List, reason remaining.Reason, severity remaining.Severity, detail string) {
	w.T.Helper()
	if !slices.ContainsFunc(list, func(e remaining.Entry) bool {
		isOfNode2 := e.Holder.Name == w.FindNode("node2").Name || e.Holder == remaining.SharedSSHKey
		return isOfNode2 && e.Reason == reason && e.Severity == severity && strings.Contains(e.Detail, detail)
	}) {
		w.T.Errorf("no %s entry %s that says %q: %v", severity, reason, detail, list)
	}
}
