package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"rolekey/tests/harness/suite"
)

// TestMachinesSSHDThatRefusesKeyType: the commands that introduce a key heed the sshd of node3, as it is
// configured at that moment.
func TestMachinesSSHDThatRefusesKeyType(t *testing.T) {
	suite.Require(t, suite.Slow)
	w := machines(t)
	n := w.FindNode("node3")
	w.configure(n, "PubkeyAcceptedAlgorithms ssh-ed25519,rsa-sha2-512\nRequiredRSASize 4096", "")

	for command, setting := range map[string]string{
		"modify --ssh-key-type=ecdsa":                      "PubkeyAcceptedAlgorithms",
		"modify --ssh-key-type=rsa --dry-run":              "RequiredRSASize",
		"renew-crypto --new-ssh-keys --ssh-key-type=ecdsa": "PubkeyAcceptedAlgorithms",
	} {
		r := w.admin(1, strings.Fields("gnt-cluster "+command)...)
		says(t, r.Stdout+r.Stderr, "on node3.example, sshd accepts no", setting)
	}
	w.admin(0, "gnt-cluster", "modify", "--ssh-key-type=rsa", "--ssh-key-bits=4096", "--dry-run")
	says(t, w.admin(0, "gnt-cluster", "info").Stdout, "ssh_key_type: ed25519")
	w.Check(w.Login(w.Ctx, w.FindNode("node1"), n))

	key := filepath.Join("/tmp", "refused-type")
	w.Check(w.shell("node1", "ssh-keygen -q -t ecdsa -N '' -f "+key))
	t.Cleanup(func() { w.admin(0, "gnt-cluster", "admin", "remove", "--yes-do-it", "alice") })
	for _, more := range []string{"--dry-run", "--json"} {
		r := w.admin(0, "gnt-cluster", "admin", "add", "alice", "--ssh-key", key+".pub", more)
		says(t, r.Stdout+r.Stderr, "node3.example", "alice cannot log in with the key", "PubkeyAcceptedAlgorithms")
	}
}
