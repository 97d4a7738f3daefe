package verify

import (
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// admit gives a person access.
func (f *field) admit(name string, edit func(a *state.Admin)) {
	f.t.Helper()
	a := state.Admin{Name: name, SSH: []cluster.SSHKey{statetest.SSHKey(1, name)}}
	edit(&a)
	f.lab.Do(state.KindAdmin, state.AdminChange{Name: name, Set: &a})
}

// TestG4PeopleOnNodes: verify compares the keys of people on the nodes with the map.
func TestG4PeopleOnNodes(t *testing.T) {
	f := newField(t)
	f.admit("alice", func(*state.Admin) {})
	f.publish()
	f.at(3).People = nil
	f.at(4).People = append(f.at(4).People, statetest.SSHKey(1, "bob"))
	_, got := f.run()
	if len(got) != 2 || !strings.Contains(got[0], "of administrator 'alice' is not in") || !strings.Contains(got[1], "of a former administrator is in the 'authorized_keys' file of node 'node4") {
		t.Errorf("%q", got)
	}
}

// TestPeople: verify names people whose access ends or has ended, before nobody is left.
func TestPeople(t *testing.T) {
	const day = 24 * time.Hour
	plain := func(*state.Admin) {}
	ends := func(f *field, in time.Duration) func(a *state.Admin) {
		return func(a *state.Admin) { a.Until = f.lab.Now.Add(in).UTC() }
	}
	const alice, bob = "ECLUSTERCFG:administrator:alice:", "ECLUSTERCFG:administrator:bob:"
	const notice = "NOTICE: administrator "
	stray := func(f *field, node int, name string) {
		line := rpc.RootKey{Key: statetest.SSHKey(1, name), File: "/root/.ssh/authorized_keys", Line: 7}
		f.rootKeys = map[cluster.NodeID][]rpc.RootKey{statetest.ID(node): {line}}
	}
	for name, c := range map[string]struct {
		edit func(f *field)
		want []string // for each line: its beginning, and another part of it
	}{
		"well":      {func(f *field) { f.admit("alice", plain); f.admit("bob", ends(f, 15*day)) }, nil},
		"ends soon": {func(f *field) { f.admit("alice", plain); f.admit("bob", ends(f, 13*day)) }, []string{notice + "bob", "access expires 2026-12-05T"}},
		"the last":  {func(f *field) { f.admit("alice", ends(f, 13*day)) }, []string{"ERROR:" + alice, "no other administrator has SSH access"}},
		"the last two": {func(f *field) { f.admit("alice", ends(f, 3*day)); f.admit("bob", ends(f, 13*day)) }, []string{
			notice + "alice", "access expires", "ERROR:" + bob, "no other administrator has SSH access",
		}},
		"the last recipient": {func(f *field) {
			f.admit("alice", plain)
			f.admit("bob", func(a *state.Admin) { a.Recipient = ageKey(t); ends(f, day)(a) })
		}, []string{"ERROR:" + bob, "no other administrator has a recipient key"}},
		"ended":      {func(f *field) { f.admit("alice", plain); f.admit("bob", ends(f, -day)) }, []string{notice + "bob", "access expired 2026-11-21T"}},
		"a lost key": {func(f *field) { f.admit("alice", plain); stray(f, 4, "alice") }, []string{"WARNING:" + alice, "line 7 of /root/.ssh/authorized_keys on node4.lab.test"}},
		"a removed key": {func(f *field) {
			f.admit("alice", plain)
			f.lab.Do(state.KindAdmin, state.AdminChange{Name: "alice"})
			stray(f, 4, "alice")
		}, []string{"ERROR:" + alice, "may still work on node4.lab.test: the key"}},
		"an ended key": {func(f *field) { f.admit("alice", plain); f.admit("bob", ends(f, -day)); stray(f, 4, "bob") }, []string{
			notice + "bob", "access expired", "ERROR:" + bob, "may still work on node4.lab.test: the key",
		}},
		"a stranger's key": {func(f *field) { f.admit("alice", plain); stray(f, 4, "carol") }, nil},
		"a removed node": {func(f *field) {
			f.admit("alice", func(a *state.Admin) { a.FromNodes = []cluster.NodeID{statetest.ID(4)} })
			f.lab.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(4)})
		}, []string{"WARNING:" + alice, "the SSH keys open nothing", "ERROR:ECLUSTERCFG:cluster:", "no administrator can log in to the master"}},
	} {
		f := newField(t)
		c.edit(f)
		f.publish()
		_, faults := f.run()
		got := slices.DeleteFunc(f.lines, func(line string) bool { return !slices.Contains(faults, line) && !strings.Contains(line, notice) })
		if len(got) != len(c.want)/2 {
			t.Errorf("%s: %q", name, got)
			continue
		}
		for i, line := range got {
			if !strings.HasPrefix(line, "  - "+c.want[2*i]) || !strings.Contains(line, c.want[2*i+1]) {
				t.Errorf("%s: %q, want %q", name, line, c.want[2*i:2*i+2])
			}
		}
	}
}
