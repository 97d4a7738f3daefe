package sshfiles

import (
	"cmp"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
)

var alice, bob = ct.Person("alice", 1), ct.Person("bob", 2)

// follow makes authorized_keys follow a map with these people, and returns the view.
func (m *machine) follow(people ...candmap.Person) *candmap.View {
	m.t.Helper()
	v := withAdmins(people...)
	m.must(m.Authorize(m.t.Context(), v, fresh()))
	return v
}

func (m *machine) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// sortKeys does what sort -u does to authorized_keys, after it has added lines.
func (m *machine) sortKeys(more string) {
	m.write(m.keys, strings.Join(slices.Compact(slices.Sorted(strings.Lines(m.read(m.keys)+more))), ""))
}

// TestG4SortedWhileStopped: the file is sorted, and a person and a candidate are revoked, while
// noded does not run.
func TestG4SortedWhileStopped(t *testing.T) {
	m, own := newMachine(t), keyLine(ct.SSHKey("own", 1))+" emergency\n"
	m.follow(alice, bob)
	m.sortKeys(own)
	m.Files = New(m.cfg)
	if found := m.RootKeys(t.Context()); len(found.Keys) != 1 {
		t.Errorf("unmanaged keys: %+v", found)
	}
	if nodes, people, err := m.Written(t.Context()); len(nodes) != 2 || len(people) != 2 || err != nil {
		t.Errorf("sessions would not be ended: written are %v, %v, %v", nodes, people, err)
	}
	v := withAdmins(alice)
	v.Map.Candidates = v.Map.Candidates[:1]
	m.must(m.Authorize(t.Context(), v, Trust{Last: time.Now()}))
	if got := m.read(m.keys); strings.Count(got, "rolekey:") != 2 || !strings.Contains(got, "person:alice") || !strings.HasSuffix(got, ct.Cluster.String()+"\n"+own) {
		t.Errorf("authorized_keys has\n%s", got)
	}
}

// TestG4SortedWithoutADisk: a history that cannot be saved does not hold up a revocation.
func TestG4SortedWithoutADisk(t *testing.T) {
	m := newMachine(t)
	m.must(os.Remove(m.cfg.Paths.NodeDir()))
	m.follow(alice, bob)
	m.sortKeys("")
	if m.follow(alice); strings.Contains(m.read(m.keys), "bob") {
		t.Errorf("authorized_keys has\n%s", m.read(m.keys))
	}
}

// TestLeaveWithASortedFile: nothing stays, or only what keeps the administrators from being locked out.
func TestLeaveWithASortedFile(t *testing.T) {
	for own, kept := range map[string]int{"": 1, keyLine(ct.SSHKey("own", 1)) + "\n": 0} {
		m := newMachine(t)
		m.follow(alice)
		m.sortKeys(own)
		m.Files = New(m.cfg)
		m.wantKept(kept)
		if got := m.read(m.keys); strings.Count(got, "rolekey:") != kept || kept == 0 && got != own {
			t.Errorf("authorized_keys has\n%s", got)
		}
	}
}

func TestG4LostKeysOfNodes(t *testing.T) {
	// step is a map: the keys of the nodes 1 and 2, where "-" is no candidate, and a reach.
	type step struct {
		keys  string
		reach cluster.SSHReach
	}
	for name, c := range map[string]struct {
		steps []step
		want  string
	}{
		"demotion":              {[]step{{keys: "ab"}, {keys: "a-"}}, "b"},
		"renewal":               {[]step{{keys: "ab"}, {keys: "cd"}}, ""},
		"renewal, demotion":     {[]step{{keys: "ab"}, {keys: "cd"}, {keys: "c-"}}, "db"},
		"second promotion":      {[]step{{keys: "ab"}, {keys: "a-"}, {keys: "ac"}, {keys: "de"}}, "b"},
		"shared, renewed":       {[]step{{keys: "aa"}, {keys: "bb"}}, ""},
		"shared, not replaced":  {[]step{{keys: "aa"}, {keys: "a-"}}, ""},
		"shared, replaced":      {[]step{{keys: "aa"}, {keys: "a-"}, {keys: "b-"}, {keys: "c-"}}, "a"},
		"only the master":       {[]step{{keys: "ab"}, {"ab", cluster.ReachMaster}}, ""},
		"no reach":              {[]step{{keys: "a-"}, {"ab", cluster.ReachNone}}, "a"},
		"demoted without reach": {[]step{{"ab", cluster.ReachNone}, {"a-", cluster.ReachNone}}, "b"},
		"reach again":           {[]step{{keys: "ab"}, {"ab", cluster.ReachNone}, {keys: "ab"}, {keys: "cd"}}, ""},
	} {
		m, v := newMachine(t), &candmap.View{}
		for i, s := range c.steps {
			next := ct.Map(1, 2)
			next.Version, next.SSHReach = uint64(i+1), cmp.Or(s.reach, next.SSHReach)
			next.Candidates = next.Candidates[:len(strings.TrimSuffix(s.keys, "-"))]
			for n := range next.Candidates {
				next.Candidates[n].SSH = []cluster.SSHKey{ct.SSHKey(s.keys[n:n+1], 1)}
			}
			v.Map = &candmap.Verified{Map: next}
			m.recordMap(v)
		}
		var want []cluster.SSHKey
		for _, key := range c.want {
			want = append(want, ct.SSHKey(string(key), 1))
		}
		stale := Trust{Last: time.Now().Add(-365 * 24 * time.Hour)}
		if got := m.ListLostNodeKeys(v, stale); !slices.EqualFunc(got, want, func(a, b cluster.SSHKey) bool { return a.Fingerprint() == b.Fingerprint() }) {
			t.Errorf("%s: %d keys are lost, want %q", name, len(got), c.want)
		}
	}
}
