package scenario

import (
	"strings"
	"testing"

	"rolekey/tests/harness/machines"
)

// RevokePerson checks that a person's removal ends her session on the second machine, and that her
// key opens nothing. The session of a key that root put there goes on, as does another user's.
func RevokePerson(t *testing.T, s *machines.Set) {
	master, node, outside := s.Machines[0], s.Machines[1], s.Machines[2]
	for _, who := range []string{"alice", "own", "bob"} {
		outside.Must(t, "[ -e "+who+" ] || ssh-keygen -q -t ed25519 -N '' -f "+who)
	}
	key := outside.Must(t, "cat alice.pub")
	master.Must(t, "gnt-cluster admin add alice --ssh-key -", key)
	node.Must(t, "cat >>.ssh/authorized_keys", outside.Must(t, "cat own.pub"))
	node.Must(t, "id bob || useradd -m bob; install -D -o bob /dev/stdin ~bob/.ssh/authorized_keys", outside.Must(t, "cat bob.pub"))
	at := "@" + node.Name + ".example.com"
	for who, user := range map[string]string{"alice": "root", "own": "root", "bob": "bob"} {
		OpenSession(t, outside, who, "-i "+who+" "+user+at)
	}

	master.Must(t, "gnt-cluster admin remove --yes-do-it alice")
	// Without -F, ssh would offer the node's own key, too.
	WantRefusal(t, outside, "-F /dev/null -i alice root"+at)
	wantKeyGone(t, s, key)
	outside.Await(t, "! systemctl is-active alice")
	outside.Must(t, "systemctl is-active own && systemctl is-active bob && systemctl stop own bob")
	master.MustWhenIdle(t, "gnt-cluster verify")
}

// RevokeNode checks that the demotion of the third machine ends its session on the second one, and
// that its key opens nothing, also from a copy. The master's session goes on. Then it promotes the
// machine again.
func RevokeNode(t *testing.T, s *machines.Set) {
	master, node, demoted := s.Machines[0], s.Machines[1], s.Machines[2]
	to := node.Name + ".example.com"
	key := demoted.Must(t, "install -m 600 /var/lib/rolekey/ssh/id copy && ssh-keygen -y -f copy")
	byCopy := "-F /dev/null -i copy " + to
	OpenSession(t, demoted, "demoted", byCopy)
	OpenSession(t, master, "master", to)

	master.Must(t, "gnt-node demote "+demoted.Name)
	WantRefusal(t, demoted, byCopy)
	wantKeyGone(t, s, key)
	demoted.Await(t, "! systemctl is-active demoted")
	master.Must(t, "systemctl is-active master && systemctl stop master")
	master.MustWhenIdle(t, "gnt-cluster verify")

	master.Must(t, "gnt-node promote "+demoted.Name)
	AwaitHealth(t, master)
}

// wantKeyGone checks that no machine has a public key in root's authorized_keys.
func wantKeyGone(t *testing.T, s *machines.Set, key string) {
	t.Helper()
	for _, m := range s.Machines {
		if got := m.Must(t, "cat .ssh/authorized_keys"); strings.Contains(got, strings.Fields(key)[1]) {
			t.Errorf("%s still has the key %s in\n%s", m.Name, key, got)
		}
	}
}
