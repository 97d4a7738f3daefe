package sshfiles

import (
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/noded/sshdtest"
	"rolekey/sshkeys"
)

func newPerson(t *testing.T, name string) candmap.Person {
	return candmap.Person{Name: name, SSH: []cluster.SSHKey{sshkeys.KeyOf(sshdtest.NewKey(t).PublicKey())}}
}

// enter makes the machine a node of a cluster with these administrators.
func (m *machine) enter(id cluster.UUID, people ...candmap.Person) {
	m.t.Helper()
	m.cfg.Cluster = id
	m.Files = New(m.cfg)
	listing := ct.Map(1, 2)
	listing.Cluster, listing.People, listing.PeopleLeaseSeconds = id, people, 86400
	if err := m.Authorize(m.t.Context(), &candmap.View{Map: &candmap.Verified{Map: listing}, Roster: ct.Roster(1, 2)}, fresh()); err != nil {
		m.t.Fatal(err)
	}
}

// wantKept leaves the cluster, which has to keep this many keys.
func (m *machine) wantKept(n int) {
	m.t.Helper()
	if left, err := m.Leave(m.t.Context(), false); err != nil || len(left.Kept) != n {
		m.t.Fatalf("%+v, %v; want %d kept keys", left, err, n)
	}
}

// TestKeptKeysEndWithTheNextJoin: bob was removed while the machine was outside the cluster.
func TestKeptKeysEndWithTheNextJoin(t *testing.T) {
	m, alice := newMachine(t), newPerson(t, "alice")
	m.enter(ct.Cluster, alice, newPerson(t, "bob"))
	m.wantKept(2)
	m.wantKept(2) // as after an interruption
	m.enter(ct.Cluster, alice)
	if got := m.read(m.keys); strings.Contains(got, "person:bob") || strings.Contains(got, "KEPT") || strings.Count(got, "person:alice") != 1 {
		t.Errorf("authorized_keys has\n%s", got)
	}
}

// TestAnotherClusterTakesOverKeptKeys: a kept line stays until the new cluster lists its person or
// its key. So nobody is locked out, and no line outlasts a removal.
func TestAnotherClusterTakesOverKeptKeys(t *testing.T) {
	m, alice, bob, carol := newMachine(t), newPerson(t, "alice"), newPerson(t, "bob"), newPerson(t, "carol")
	m.enter(ct.Cluster, alice, bob, carol)
	m.wantKept(3)
	other := ct.NodeID(99)
	m.enter(other)
	if got := m.read(m.keys); strings.Count(got, "person:") != 3 {
		t.Errorf("in a cluster without administrators:\n%s", got)
	}
	m.enter(other, newPerson(t, "alice"), candmap.Person{Name: "robert", SSH: bob.SSH})
	m.enter(other)
	if got := m.read(m.keys); strings.Count(got, "person:") != 1 || !strings.Contains(got, "person:carol") {
		t.Errorf("after the removal of alice and bob:\n%s", got)
	}
	if _, err := m.Leave(t.Context(), true); err != nil || m.read(m.keys) != "" {
		t.Errorf("%v; after deleting all:\n%s", err, m.read(m.keys))
	}
}

// TestOwnKeyMustBeOfUseToSSHD: a key counts if sshd reads its file, and accepts it.
func TestOwnKeyMustBeOfUseToSSHD(t *testing.T) {
	own := string(ssh.MarshalAuthorizedKey(sshdtest.NewKey(t).PublicKey()))
	for config, kept := range map[string]int{
		"authorizedkeysfile .ssh/a .ssh/b\n":                                        0,
		"authorizedkeysfile .ssh/a\n":                                               1,
		"authorizedkeysfile .ssh/a .ssh/b\npubkeyacceptedalgorithms rsa-sha2-512\n": 1,
	} {
		m := newMachine(t)
		m.write(m.conf, config+"strictmodes yes\n")
		m.enter(ct.Cluster, newPerson(t, "alice"))
		m.write(filepath.Join(filepath.Dir(m.keys), "b"), own)
		m.wantKept(kept)
	}
}
