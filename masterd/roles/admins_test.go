package roles_test

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

const ageKey = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"

// people is a cluster of three nodes with the administrators alice, who has a key and a
// recipient key, and bob, who has only a certificate.
func people(t *testing.T) *statetest.Lab {
	t.Helper()
	l := statetest.New(t)
	l.Do(state.KindFeatureLevel, state.FeatureLevel{Level: state.LevelPeople})
	l.Add(2)
	l.Add(3)
	alice := state.Admin{Name: "alice", SSH: []cluster.SSHKey{personKey(1)}, Recipient: ageKey}
	l.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &alice})
	l.Do(state.KindRAPIAdmin, state.RAPIAdminChange{Name: "bob", Permission: cluster.PermissionRead, Digest: cluster.DigestOf([]byte("bob")), NotAfter: l.Now.Add(time.Hour)})
	return l
}

func personKey(i int) cluster.SSHKey { return statetest.SSHKey(i, "of a person") }

func TestPlanAdminRefuses(t *testing.T) {
	l := people(t)
	keys := func(i ...int) *[]cluster.SSHKey {
		list := []cluster.SSHKey{}
		for _, n := range i {
			list = append(list, personKey(n))
		}
		return &list
	}
	for want, r := range map[string]roles.AdminRequest{
		"There is no administrator carol":                          {Name: "carol", NoEnd: true},
		"There is no administrator eve":                            {Name: "eve", Remove: true},
		"want 1 to 64 letters":                                     {Name: "-x", New: true, SSH: keys(2)},
		"There is already an administrator alice, with other keys": {Name: "alice", New: true, SSH: keys(2)},
		"alice has no SSH key SHA256:x":                            {Name: "alice", RemoveSSH: []string{"SHA256:x"}},
		"a person can have 8":                                      {Name: "carol", New: true, SSH: keys(1, 2, 3, 4, 5, 6, 7, 8, 9)},
		"An SSH key of carol cannot be used":                       {Name: "carol", New: true, SSH: &[]cluster.SSHKey{{Type: "ssh-dss", Blob: []byte("x")}}},
		"nothing that --from could limit":                          {Name: "bob", From: &[]string{"192.0.2.1"}},
		"Node 'nosuch' not known":                                  {Name: "alice", From: &[]string{"node:nosuch"}},
		"'home' is no network":                                     {Name: "alice", From: &[]string{"home"}},
		"192.0.2.7/24 is no network: want 192.0.2.0/24":            {Name: "alice", From: &[]string{"192.0.2.7/24"}},
		"0.0.0.0/0 is every address":                               {Name: "alice", From: &[]string{"0.0.0.0/0"}},
		"would have expired already":                               {Name: "alice", Until: &l.Now},
		"The recipient key of alice cannot be used":                {Name: "alice", Recipient: new("age1x")},
		"alice has the last SSH key":                               {Name: "alice", Remove: true},
		"alice has the last SSH key of":                            {Name: "alice", RemoveSSH: []string{"all"}},
		"alice would have no access left":                          {Name: "alice", RemoveSSH: []string{"all"}, Recipient: new(""), Force: true},
	} {
		var refused *roles.PrereqError
		_, err := roles.PlanAdmin(l.S, r, r.Name == "bob", l.Now)
		if !errors.As(err, &refused) || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", r, err, want)
		}
	}
}

func TestPlanAdmin(t *testing.T) {
	l := people(t)
	until := l.Now.Add(time.Hour)
	l.Do(state.KindAdmin, state.AdminChange{Name: "dora", Set: &state.Admin{Name: "dora", Recipient: ageKey}})
	for _, c := range []struct {
		name string
		r    roles.AdminRequest
		want string // the names of the changes
	}{
		{"the same again", roles.AdminRequest{Name: "alice", New: true, SSH: &[]cluster.SSHKey{personKey(1)}}, ""},
		{"the same person, another end", roles.AdminRequest{Name: "alice", New: true, SSH: &[]cluster.SSHKey{personKey(1)}, Until: &until}, "until"},
		{"a key that is there", roles.AdminRequest{Name: "alice", AddSSH: []cluster.SSHKey{personKey(1)}}, ""},
		{"another key", roles.AdminRequest{Name: "alice", SSH: &[]cluster.SSHKey{personKey(2)}}, "ssh_key_removed ssh_key_added"},
		{"a place", roles.AdminRequest{Name: "alice", From: &[]string{"2001:db8::/32", "192.0.2.1", "node:node2"}}, "from"},
		{"no place twice", roles.AdminRequest{Name: "alice", From: &[]string{}}, ""},
		{"a key for a person with a recipient key", roles.AdminRequest{Name: "dora", New: true, SSH: &[]cluster.SSHKey{personKey(3)}}, "ssh_key_added from"},
		{"a key for a person with a certificate", roles.AdminRequest{Name: "bob", New: true, SSH: &[]cluster.SSHKey{personKey(2)}}, "ssh_key_added from until"},
		{"remove a certificate", roles.AdminRequest{Name: "bob", Remove: true}, "certificate"},
		{"remove the last", roles.AdminRequest{Name: "alice", Remove: true, Force: true}, "ssh_key_removed recipient"},
	} {
		p, err := roles.PlanAdmin(l.S, c.r, c.r.Name == "bob", l.Now)
		var got []string
		for _, change := range p.Results {
			got = append(got, change[0])
		}
		if err != nil || strings.Join(got, " ") != c.want || p.NoOp() != (c.want == "") {
			t.Errorf("%s: %v, %v", c.name, got, err)
		}
		if warned := len(p.Messages) > 0; warned != slices.Contains([]string{"the same person, another end"}, c.name) {
			t.Errorf("%s: warnings %v", c.name, p.Messages)
		}
	}
}

// TestPlaceOfRemovedNode: forgetting the only node from which a person may log in would open
// the key to the world.
func TestPlaceOfRemovedNode(t *testing.T) {
	l := people(t)
	alice := *l.S.Admin("alice")
	alice.FromNodes = []cluster.NodeID{statetest.ID(3)}
	l.Do(state.KindAdmin, state.AdminChange{Name: "alice", Set: &alice})
	carol := state.Admin{Name: "carol", SSH: []cluster.SSHKey{personKey(5)}, FromNodes: alice.FromNodes, From: []netip.Prefix{netip.MustParsePrefix("192.0.2.1/32")}}
	l.Do(state.KindAdmin, state.AdminChange{Name: "carol", Set: &carol})
	p, err := roles.PlanRemove(l.S, "node3")
	if err != nil || len(p.Messages) != 2 || !strings.Contains(p.Messages[0].Text, "alice: can log in only from node node3.lab.test") {
		t.Errorf("the removal says %v: %v", p.Messages, err)
	}
	l.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(3)})
	if from := l.S.Origins(l.S.Admin("alice")); !slices.Equal(from, []string{"removed-node:node3.lab.test"}) {
		t.Errorf("alice logs in from %v", from)
	}
	add := roles.AdminRequest{Name: "alice", AddSSH: []cluster.SSHKey{personKey(2)}}
	if _, err := roles.PlanAdmin(l.S, add, false, l.Now); err == nil || !strings.Contains(err.Error(), "no longer in the cluster") {
		t.Errorf("it opens alice's keys to the world: %v", err)
	}
	add.From = &[]string{"node:node2"}
	if p, err := roles.PlanAdmin(l.S, add, false, l.Now); err != nil || len(p.Next.FromNodes) != 1 {
		t.Errorf("with a new place: %v", err)
	}
	add.Name, add.From = "carol", nil
	if p, err := roles.PlanAdmin(l.S, add, false, l.Now); err != nil || len(p.Next.FromNodes) != 0 || len(p.Next.From) != 1 {
		t.Errorf("with a place left: %v", err)
	}
}

// TestSSHSetupStaysWhilePeopleNeedIt: their keys are in the files that the cluster would
// leave alone.
func TestSSHSetupStaysWhilePeopleNeedIt(t *testing.T) {
	l := people(t)
	off := state.ParamsPatch{SSHSetup: new(false)}
	if err := roles.CheckParams(l.S, off, false); err == nil || !strings.Contains(err.Error(), "which the nodes would remove: alice") {
		t.Errorf("switched off: %v", err)
	}
	l.Do(state.KindAdmin, state.AdminChange{Name: "alice"})
	if err := roles.CheckParams(l.S, off, false); err != nil {
		t.Error(err)
	}
	l.Do(state.KindParamsChange, state.ParamsChange{Params: off})
	r := roles.AdminRequest{Name: "alice", New: true, SSH: &[]cluster.SSHKey{personKey(1)}}
	if _, err := roles.PlanAdmin(l.S, r, false, l.Now); err == nil || !strings.Contains(err.Error(), "does not manage root's SSH keys") {
		t.Errorf("a key without --ssh-setup: %v", err)
	}
	for _, seconds := range []uint32{3600, 400 * 86400} {
		if err := roles.CheckParams(l.S, state.ParamsPatch{PeopleLeaseSeconds: &seconds}, false); err == nil {
			t.Errorf("a people lease of %d s", seconds)
		}
	}
	day := uint32(86400)
	if err := roles.CheckParams(l.S, state.ParamsPatch{PeopleLeaseSeconds: &day}, true); err == nil {
		t.Error("over RAPI, the lease of people changes")
	}
}

// TestKeyForEndedAccess: whoever gives a key to a person whose time is over learns that it
// opens nothing.
func TestKeyForEndedAccess(t *testing.T) {
	l := people(t)
	carol := state.Admin{Name: "carol", SSH: []cluster.SSHKey{personKey(5)}, Until: l.Now.Add(time.Hour)}
	l.Do(state.KindAdmin, state.AdminChange{Name: "carol", Set: &carol})
	r, later := roles.AdminRequest{Name: "carol", AddSSH: []cluster.SSHKey{personKey(6)}}, l.Now.Add(2*time.Hour)
	if p, err := roles.PlanAdmin(l.S, r, false, later); err != nil || len(p.Messages) != 1 || !strings.Contains(p.Messages[0].Text, "--until DATE") {
		t.Errorf("after the end: %v, %v", p.Messages, err)
	}
	r.NoEnd = true
	if p, err := roles.PlanAdmin(l.S, r, false, later); err != nil || len(p.Messages) != 0 {
		t.Errorf("with a new end: %v, %v", p.Messages, err)
	}
}
