package state_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// people returns a cluster of three nodes in which administrators can be added.
func people(t *testing.T) *statetest.Lab {
	t.Helper()
	l := statetest.New(t)
	l.Add(2)
	l.Add(3)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelPeople})
	return l
}

func person(name string, i int) state.Admin {
	return state.Admin{Name: name, SSH: []cluster.SSHKey{statetest.SSHKey(i, name)}}
}

// set adds or replaces an administrator.
func set(l *statetest.Lab, a state.Admin) error {
	_, err := l.Try(state.KindAdmin, state.AdminChange{Name: a.Name, Set: &a})
	return err
}

func TestG4PeopleInMap(t *testing.T) {
	l := people(t)
	if m := l.S.HeadMap(); m.Type() != candmap.MapType2 || len(m.People) != 0 || m.PeopleLease() != state.DefaultPeopleLease {
		t.Fatalf("first map: %s, %d people, %s", m.Type(), len(m.People), m.PeopleLease())
	}
	until := l.Now.Add(time.Hour)
	cert := state.RAPIAdminChange{Name: "alice", Permission: cluster.PermissionRead, Digest: cluster.DigestOf([]byte("c")), NotAfter: until}
	alice := person("alice", 1)
	alice.Until, alice.Recipient = until, "age1alice"
	l.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &alice, Cert: &cert})
	if err := set(l, person("bob", 1)); err != nil {
		t.Fatal(err)
	}
	m := l.S.HeadMap()
	if p := m.Person("alice"); p == nil || !p.Until.Equal(until) || !p.SSH[0].Equal(alice.SSH[0]) || len(m.People) != 2 {
		t.Fatalf("people in the map: %+v", m.People)
	}
	before := m.Version
	l.Do(state.KindAdmin, state.AdminChange{Name: "alice"})
	if m = l.S.HeadMap(); m.Person("alice") != nil || m.Person("bob") == nil || m.Version != before+1 {
		t.Errorf("after alice left: %+v", m.People)
	}
	if l.S.RAPI.Admin(cert.Digest) != nil || l.S.Admin("alice") != nil {
		t.Error("alice has access left")
	}
	if _, err := l.Try(state.KindAdmin, state.AdminChange{Name: "alice"}); cluster.CodeOf(err) != cluster.CodeNotFound {
		t.Errorf("removed twice: %v", err)
	}
}

// TestG4FromNodes: keys that may come from one machine only follow its addresses, and open
// nothing when it is gone.
func TestG4FromNodes(t *testing.T) {
	l := people(t)
	a := person("alice", 1)
	a.From, a.FromNodes = []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}, []cluster.NodeID{statetest.ID(3)}
	if err := set(l, a); err != nil {
		t.Fatal(err)
	}
	bob := person("bob", 1)
	bob.FromNodes = a.FromNodes
	if err := set(l, bob); err != nil {
		t.Fatal(err)
	}
	from := func(name string) string {
		p := l.S.HeadMap().Person(name)
		if p == nil {
			return "not listed"
		}
		var out []string
		for _, f := range p.From {
			out = append(out, f.String())
		}
		return strings.Join(out, " ")
	}
	if got := from("alice") + ", " + from("bob"); got != "10.77.0.3/32 192.0.2.0/24, 10.77.0.3/32" {
		t.Error(got)
	}
	l.Do(state.KindNodeAddress, state.NodeAddress{Node: statetest.ID(3), Addresses: []netip.Addr{netip.MustParseAddr("10.77.9.9")}})
	if got := from("bob"); got != "10.77.9.9/32" {
		t.Errorf("after the node moved: %s", got)
	}
	l.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(3)})
	if got := from("alice") + ", " + from("bob"); got != "192.0.2.0/24, not listed" {
		t.Errorf("after the node left: %s", got)
	}
}

func TestPeopleRefused(t *testing.T) {
	l := people(t)
	if err := set(l, person("alice", 1)); err != nil {
		t.Fatal(err)
	}
	twin, thief, nowhere, ghost := person("alice", 1), person("eve", 1), state.Admin{Name: "eve"}, person("eve", 1)
	twin.Name = "bob"
	thief.SSH = l.S.Node(statetest.ID(1)).Keys.SSH
	nowhere.From = []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}
	ghost.FromNodes = []cluster.NodeID{statetest.ID(8)}
	for why, a := range map[string]state.Admin{
		"belongs to alice already": twin, "belongs to node node1": thief, "and no SSH key": nowhere, "not in the cluster": ghost,
		"want 1 to 64 letters": person("-oProxyCommand", 1),
	} {
		if err := set(l, a); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%v, want: %s", err, why)
		}
	}
	off := state.ParamsChange{Params: state.ParamsPatch{SSHSetup: new(false)}}
	if _, err := l.Try(state.KindParamsChange, off); err == nil || !strings.Contains(err.Error(), "alice has SSH access") {
		t.Errorf("SSH switched off under alice: %v", err)
	}
	old := statetest.New(t)
	if err := set(old, person("alice", 1)); cluster.CodeOf(err) != cluster.CodeConflict {
		t.Errorf("a map that some nodes cannot read: %v", err)
	}
}

// TestG9LockGeneration: whoever could open the candidates' data and no longer may makes
// them lock it with new keys. Nobody can lock everybody out.
func TestG9LockGeneration(t *testing.T) {
	l := people(t)
	lock := func(c state.LockChange) error {
		_, err := l.Try(state.KindLock, c)
		return err
	}
	if err := lock(state.LockChange{On: new(true)}); err == nil || !strings.Contains(err.Error(), "nobody has a recipient key") {
		t.Errorf("locked without a key: %v", err)
	}
	recipient := func(name, key string) {
		t.Helper()
		if err := set(l, state.Admin{Name: name, Recipient: key}); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(what string, generation uint64, names ...string) {
		t.Helper()
		var got []string
		for _, r := range l.S.Recipients() {
			got = append(got, r.Name)
		}
		if l.S.Lock.Generation != generation || strings.Join(got, " ") != strings.Join(names, " ") {
			t.Errorf("%s: generation %d for %v, want %d for %v", what, l.S.Lock.Generation, got, generation, names)
		}
	}
	recipient("alice", "age1alice")
	if err := lock(state.LockChange{On: new(true)}); err != nil {
		t.Fatal(err)
	}
	expect("on", 1, "alice")
	if got := l.S.Lock.Exposed; len(got) != 1 || got[0] != statetest.ID(1) {
		t.Errorf("exposed disks: %v, want that of the only candidate", got)
	}
	if err := lock(state.LockChange{Exposed: &[]cluster.NodeID{}}); err != nil || len(l.S.Lock.Exposed) != 0 {
		t.Errorf("exposed disks: %v, %v", l.S.Lock.Exposed, err)
	}
	recipient("bob", "age1bob")
	expect("one more", 1, "alice", "bob")
	recipient("bob", "age1bob2")
	expect("another key", 2, "alice", "bob")
	l.Do(state.KindAdmin, state.AdminChange{Name: "bob"})
	expect("one less", 3, "alice")
	if _, err := l.Try(state.KindAdmin, state.AdminChange{Name: "alice"}); err == nil {
		t.Error("the last recipient left a locked cluster")
	}
	for i, key := range []string{"age1shared", "age1other"} {
		if err := lock(state.LockChange{Shared: &key}); err != nil {
			t.Fatal(err)
		}
		expect(key, 3+uint64(i), state.SharedRecipient, "alice")
	}
	if err := lock(state.LockChange{On: new(false)}); err != nil {
		t.Fatal(err)
	}
	expect("off", 5, state.SharedRecipient, "alice")
}

// TestPeopleLeaveRoom: however many keys people have, the map has room for another candidate.
func TestPeopleLeaveRoom(t *testing.T) {
	l := people(t)
	head := append([]byte{0, 0, 0, 7}, "ssh-rsa"...)
	refused := error(nil)
	for i := 0; refused == nil; i++ {
		a := state.Admin{Name: fmt.Sprintf("p%02d", i)}
		for j := range candmap.MaxPersonKeys {
			blob := append(append([]byte{}, head...), make([]byte, 524)...) // as long as 4096 bits
			blob[20], blob[21] = byte(i), byte(j)
			a.SSH = append(a.SSH, cluster.SSHKey{Type: "ssh-rsa", Blob: blob})
		}
		refused = set(l, a)
	}
	if !strings.Contains(refused.Error(), "the SSH keys of all administrators") {
		t.Errorf("refused: %v", refused)
	}
	l.Promote(2)
}
