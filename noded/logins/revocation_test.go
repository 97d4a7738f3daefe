package logins

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/sshkeys"
)

// TestLostByMap compares whom two maps authorize. With reach master a map
// authorizes the master alone, here the first node.
func TestLostByMap(t *testing.T) {
	list := func(reach cluster.SSHReach, of ...int) []sshkeys.Authorized {
		if reach == cluster.ReachMaster {
			of = of[:1]
		}
		var all []sshkeys.Authorized
		for _, n := range of {
			c := ct.Candidate(n, true)
			all = append(all, sshkeys.Authorized{Node: c.UUID, Keys: c.SSH, From: c.From})
		}
		return all
	}
	all := list(cluster.ReachCandidates, 1, 2, 3)
	for name, c := range map[string]struct {
		old, next []sshkeys.Authorized
		want      []int
	}{
		"nothing changed": {all, all, nil},
		"first map":       {nil, all, nil},
		"one demoted":     {all, list(cluster.ReachCandidates, 1, 3), []int{2}},
		"narrower reach":  {all, list(cluster.ReachMaster, 1, 2, 3), []int{2, 3}},
		"one promoted":    {list(cluster.ReachCandidates, 1), all, nil},
	} {
		var want revocation
		for _, n := range c.want {
			e := ct.Candidate(n, true)
			want.From = append(want.From, e.From...)
			want.Keys = append(want.Keys, keyText(e.SSH[0]))
		}
		if got := findLostAccess(c.old, c.next); !got.equal(want) {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
}

// nodes returns who is authorized. Node n has the address 192.0.2.n, and if it is
// in more also 192.0.2.(n+10).
func nodes(keys map[int][]int, more ...int) (list []sshkeys.Authorized) {
	for _, n := range slices.Sorted(maps.Keys(keys)) {
		a := sshkeys.Authorized{Node: ct.Candidate(n, true).UUID, From: prefixes(fmt.Sprint("192.0.2.", n))}
		if slices.Contains(more, n) {
			a.From = append(a.From, prefixes(fmt.Sprint("192.0.2.", n+10))...)
		}
		for _, k := range keys[n] {
			a.Keys = append(a.Keys, ct.Candidate(k, true).SSH...)
		}
		list = append(list, a)
	}
	return list
}

// TestG4UnauthorizedKeys: keys count, not roles. It also covers nodes that share a
// key, and maps that this node missed.
func TestG4UnauthorizedKeys(t *testing.T) {
	type keys = map[int][]int
	for name, c := range map[string]struct {
		old, next []sshkeys.Authorized
		from      []int
		keys      []int
	}{
		"shared key":                            {nodes(keys{1: {9}, 2: {9}}), nodes(keys{2: {9}}), []int{1}, nil},
		"the role came back with another key":   {nodes(keys{1: {1}, 2: {2}}), nodes(keys{1: {1}, 2: {7}}), []int{2}, []int{2}},
		"the role came back with the same key":  {nodes(keys{1: {1}, 2: {2}}), nodes(keys{1: {1}, 2: {2}}), nil, nil},
		"a renewal begins":                      {nodes(keys{1: {1}}), nodes(keys{1: {1, 7}}), nil, nil},
		"a renewal ends":                        {nodes(keys{1: {1, 7}}), nodes(keys{1: {7}}), nil, nil},
		"a renewal of the shared key ends":      {nodes(keys{1: {8, 9}, 2: {8, 9}}), nodes(keys{1: {8}, 2: {8}}), nil, nil},
		"demoted while another renews":          {nodes(keys{1: {1}, 2: {2, 7}}), nodes(keys{2: {7}}), []int{1}, []int{1}},
		"the renewal of all was slept through":  {nodes(keys{1: {9}, 2: {9}}), nodes(keys{1: {8}, 2: {8}}), []int{1, 2}, []int{9}},
		"the key went to another node":          {nodes(keys{1: {1}}), nodes(keys{2: {1}}), []int{1}, nil},
		"an address was taken away":             {nodes(keys{1: {1}, 2: {2}}, 2), nodes(keys{1: {1}, 2: {2}}), []int{12}, nil},
		"an address came":                       {nodes(keys{1: {1}}), nodes(keys{1: {1}}, 1), nil, nil},
		"one of two demoted at the same moment": {nodes(keys{1: {1}, 2: {2}, 3: {3}}), nodes(keys{3: {3}}), []int{1, 2}, []int{1, 2}},
	} {
		var want revocation
		for _, n := range c.from {
			want.From = append(want.From, prefixes(fmt.Sprint("192.0.2.", n))...)
		}
		for _, k := range c.keys {
			want.Keys = append(want.Keys, keyText(ct.Candidate(k, true).SSH[0]))
		}
		if got := findLostAccess(c.old, c.next); !got.equal(want) {
			t.Errorf("%s: %v, want %v", name, got, want)
		}
	}
}

// TestG4KeyForgiven: the sessions of a key that is authorized again stay.
func TestG4KeyForgiven(t *testing.T) {
	s := newCleaner(t, nil)
	old, next := nodes(map[int][]int{1: {1}, 2: {2}}), nodes(map[int][]int{1: {1}})
	if !s.Revoke(old, next) || len(s.pending.Keys) != 1 {
		t.Errorf("pending %v", s.pending)
	}
	if s.Revoke(next, old); len(s.pending.Keys) != 0 || len(s.pending.From) != 1 {
		t.Errorf("after the return of the key %v", s.pending)
	}
}
