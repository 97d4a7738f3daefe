package packages

import (
	"strings"
	"testing"

	"rolekey/tests/harness/machines"
	"rolekey/tests/harness/scenario"
)

// remove: without the package the machine stays a node, and says so. Its administrator can log in,
// and what he wrote is still there after a purge.
func remove(t *testing.T, s *machines.Set, deb string) {
	first, others := master(t, s)
	node, outside := others[0], others[1]
	before := scenario.AwaitHealth(t, first)
	outside.Must(t, "[ -e own ] || ssh-keygen -q -t ed25519 -N '' -f own")
	node.Must(t, "cat >>.ssh/authorized_keys", outside.Must(t, "cat own.pub"))
	node.Write(t, "/etc/rolekey/hooks/node-add-post.d/mine", "#!/bin/sh\n", 0o755)
	login := "ssh -o BatchMode=yes -o IdentitiesOnly=yes -i own " + node.Name + ".example.com true"

	said := node.Must(t, "apt-get remove -qq rolekey 2>&1")
	if !strings.Contains(said, "still") || !strings.Contains(said, "gnt-node remove "+node.Name+".example.com") {
		t.Errorf("the removal does not say how to leave the cluster:\n%s", said)
	}
	outside.Must(t, login)
	node.Must(t, "! pidof noded masterd")

	node.Install(t, deb)
	if after := scenario.AwaitHealth(t, first); after != before {
		t.Errorf("removing and installing again changed\n%sinto\n%s", before, after)
	}

	node.Write(t, "/var/lib/rolekey/recovery-x.age", "the only copy", 0o600)
	node.Must(t, "apt-get purge -qq rolekey")
	outside.Must(t, login)
	node.Must(t, "test -x /etc/rolekey/hooks/node-add-post.d/mine && sshd -t && cat /var/lib/rolekey/recovery-x.age")
	node.Must(t, "! grep -ri rolekey /root/.ssh /etc/ssh")
	first.Must(t, "gnt-node remove "+node.Name+".example.com")
	node.Install(t, deb)
	node.Must(t, "noded join -", first.Must(t, "gnt-node add "+node.Name+".example.com"))
}
