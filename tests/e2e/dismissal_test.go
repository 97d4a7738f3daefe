package e2e

import (
	"encoding/json"
	"strings"
	"testing"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/tests/harness/suite"
)

// TestG4MachinesDismissedAccount: ben's first key stays in an account that can become root. Root dismisses
// that while ben is an administrator, and again after his removal.
func TestG4MachinesDismissedAccount(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := machines(t)
	first := w.hireOnMachines("ben")
	w.T.Cleanup(func() {
		w.script("node3", `for f in passwd group; do text=$(grep -v keeper /etc/$f); echo "$text" >/etc/$f; done; rm -r /tmp/keeper`)
	})
	w.script("node3", `echo 'keeper:*:4712:4712::/tmp/keeper:/bin/sh' >>/etc/passwd
echo 'wheel:x:4712:keeper' >>/etc/group
install -d -o 4712 /tmp/keeper /tmp/keeper/.ssh
install -o 4712 -m 600 /tmp/ben.pub /tmp/keeper/.ssh/authorized_keys`)

	const login = "ssh -F /dev/null -i /tmp/ben -o BatchMode=yes -o IdentitiesOnly=yes -o StrictHostKeyChecking=no " +
		"-o UserKnownHostsFile=/dev/null keeper@node3.example true"
	dismissAsAdvised := func(output string) {
		t.Helper()
		_, ids, _ := strings.Cut(output, finding.DismissCommand)
		ids, _, _ = strings.Cut(ids, "\n")
		w.admin(0, strings.Fields(finding.DismissCommand+ids)...)
		w.admin(0, "gnt-cluster", "remaining")
	}
	remove := func(code int, flags ...string) string {
		t.Helper()
		r := w.admin(code, append([]string{"gnt-cluster", "admin", "remove", "--yes-do-it", "ben"}, flags...)...)
		return r.Stdout + r.Stderr
	}

	w.Check(copyKey(w.keypair().public, w.FindNode("node1").File("/tmp/second.pub")))
	w.admin(0, "gnt-cluster", "admin", "modify", "ben", "--add-ssh-key", "/tmp/second.pub")
	dismissAsAdvised(w.admin(3, "gnt-cluster", "admin", "modify", "ben", "--remove-ssh-key", first.fingerprint).Stderr)

	says(t, remove(0, "--dry-run"), "the account keeper has the key")
	removal := remove(3)
	says(t, removal, "the account keeper has the key")
	dismissAsAdvised(removal)

	const apart = ", apart from 1 dismissed entry on node3.example"
	says(t, remove(0, "--dry-run"), "Remaining access of ben: none is expected"+apart)
	repeated := remove(0)
	says(t, repeated, "Remaining access of ben: none found"+apart) // these machines cannot check processes

	var out struct{ Findings finding.List }
	w.Check(json.NewDecoder(strings.NewReader(remove(0, "--json"))).Decode(&out))
	if len(out.Findings.SelectCode(remaining.CodeDismissed)) != 1 {
		t.Errorf("--json has the findings %+v, want one with the code %s", out.Findings, remaining.CodeDismissed)
	}

	w.script("node2", login)
	w.script("node3", "rm /tmp/keeper/.ssh/authorized_keys")
	w.script("node2", "! "+login)
	closed := remove(0)
	says(t, closed, "Remaining access of ben: none found; ")
	if strings.Count(closed, "\n") != strings.Count(repeated, "\n") {
		t.Errorf("the dismissed entry changes the number of lines from\n%s\nto\n%s", closed, repeated)
	}
}
