package candmap_test

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
)

func listIDs(numbers ...int) (ids []cluster.NodeID) {
	for _, n := range numbers {
		ids = append(ids, ct.NodeID(n))
	}
	return ids
}

func listNames(people []candmap.Person) (names []string) {
	for _, p := range people {
		names = append(names, p.Name)
	}
	return names
}

// makeTokenPerson returns a person with a security key.
func makeTokenPerson(name string, n int, options cluster.KeyOptions) candmap.Person {
	k := cluster.SSHKey{Type: "sk-ssh-ed25519@openssh.com"}
	k.Blob = fmt.Appendf(nil, "\x00\x00\x00\x1a%s%d", k.Type, n)
	return candmap.Person{Name: name, SSH: []cluster.SSHKey{k}, Options: cluster.OptionsByKey(nil).With(k, options)}
}

// makeScopedMap returns a map with the scope nodes 4 to 12. Its bitmaps are "gIA=", "AAA=" and "YAA=".
func makeScopedMap() *candmap.Map {
	m := ct.Map(1, 2, 3)
	ct.SetPeople(m, ct.Person("zoe", 1))
	ct.SetScopeNodes(m, listIDs(4, 5, 6, 7, 8, 9, 10, 11, 12)...)
	m.AddScopedPerson(ct.Person("ann", 2), listIDs(4, 12))
	m.AddScopedPerson(ct.Person("bob", 3), nil)
	m.AddScopedPerson(makeTokenPerson("cem", 4, cluster.KeyOptions{NoTouchRequired: true, VerifyRequired: true}), listIDs(5, 6))
	m.AddScopedPerson(ct.Person("dana", 5), listIDs(12, 4, 1, 99))
	return m
}

func TestWhoLogsInWhere(t *testing.T) {
	m := ct.Verified(makeScopedMap(), 1, 2)
	for node, want := range map[int]string{1: "zoe", 4: "zoe ann dana", 5: "zoe cem", 7: "zoe", 12: "zoe ann dana", 99: "zoe"} {
		if got := strings.Join(listNames(m.ListPeopleOn(ct.NodeID(node))), " "); got != want {
			t.Errorf("node %d admits %s, want %s", node, got, want)
		}
	}
	if m.Person("ann") != nil || m.FindScopedPerson("zoe") != nil || len(m.ListAllPeople()) != 5 || len(m.Scopes) != 3 {
		t.Errorf("people %v, scoped people %v, scopes %v", m.People, m.ScopedPeople, m.Scopes)
	}
	if !m.IsScopeNode(ct.NodeID(7)) || m.IsScopeNode(ct.NodeID(1)) {
		t.Errorf("scope nodes %v", m.ScopeNodes)
	}
}

func TestBadScopes(t *testing.T) {
	for want, changes := range map[string][]func(m *candmap.Map){
		"need format 4":       {func(m *candmap.Map) { m.MinRSABits = 0 }},
		"without failover_by": {func(m *candmap.Map) { m.FailoverBy = "" }},
		"min_rsa_bits of": {
			func(m *candmap.Map) { m.MinRSABits = cluster.LeastRSABits - 1 },
			func(m *candmap.Map) { m.MinRSABits = cluster.MostRSABits + 1 },
		},
		"scope nodes, the limit": {func(m *candmap.Map) { m.ScopeNodes = listIDs(ints(candmap.MaxScopeNodes + 4)[3:]...) }},
		"set and sorted": {
			func(m *candmap.Map) { slices.Reverse(m.ScopeNodes) },
			func(m *candmap.Map) { m.ScopeNodes[1] = m.ScopeNodes[0] },
			func(m *candmap.Map) { m.ScopeNodes[0] = cluster.NodeID{} },
		},
		"is a scope node": {func(m *candmap.Map) { m.Candidates = append(m.Candidates, ct.Candidate(7, false)) }},
		"order of their first use": {
			func(m *candmap.Map) { m.ScopedPeople[0].Scope = -1 },
			func(m *candmap.Map) { m.ScopedPeople[0].Scope, m.ScopedPeople[1].Scope = 1, 0 },
		},
		"but people use": {
			func(m *candmap.Map) { m.Scopes = append(m.Scopes, candmap.NodeSet{1, 0}) },
			func(m *candmap.Map) { m.ScopedPeople[3].Scope = 3 },
		},
		"not a bitmap": {
			func(m *candmap.Map) { m.Scopes[0] = m.Scopes[0][:1] },
			func(m *candmap.Map) { m.Scopes[0] = append(m.Scopes[0], 0) },
			func(m *candmap.Map) { m.Scopes[0][1] |= 0x40 },
		},
		"scope is listed twice": {func(m *candmap.Map) { m.Scopes[1] = m.Scopes[0] }},
		"not sorted by name": {
			func(m *candmap.Map) { m.ScopedPeople[0].Name = "eve" },
			func(m *candmap.Map) { m.ScopedPeople[3].Name = "zoe" },
		},
		"key is listed twice": {
			func(m *candmap.Map) { m.ScopedPeople[0].SSH = m.People[0].SSH },
			func(m *candmap.Map) { m.ScopedPeople[0].SSH = m.ScopedPeople[1].SSH },
			func(m *candmap.Map) { m.ScopedPeople[0].SSH = m.Candidates[0].SSH },
		},
		"0 SSH keys": {func(m *candmap.Map) { m.ScopedPeople[0].SSH = nil }},
		"options of a security key": {func(m *candmap.Map) {
			m.People[0].Options = m.People[0].Options.With(m.People[0].SSH[0], cluster.KeyOptions{VerifyRequired: true})
		}},
		"a key that is not listed": {func(m *candmap.Map) { m.People[0].Options = m.ScopedPeople[2].Options }},
		"people, the limit": {func(m *candmap.Map) {
			for n := range candmap.MaxAllPeople - 4 {
				m.AddScopedPerson(ct.Person(fmt.Sprintf("p%03d", n), 100+n), nil)
			}
		}},
	} {
		for i, change := range changes {
			m := makeScopedMap()
			change(m)
			if _, err := m.Encode(); cluster.CodeOf(err) != cluster.CodeBadFormat || !strings.Contains(err.Error(), want) {
				t.Errorf("%s, change %d: %v", want, i, err)
			}
		}
	}
}

// A node of release 0.2.0 can follow as long as a map says nothing that it would not understand.
func TestFormat4OnlyIfNeeded(t *testing.T) {
	addPeople := func(m *candmap.Map, count int) {
		for n := range count {
			m.People = append(m.People, ct.Person(fmt.Sprintf("p%03d", n), n))
		}
	}
	for name, c := range map[string]struct {
		change func(m *candmap.Map)
		want   string
	}{
		"the default size": {func(m *candmap.Map) { m.MinRSABits = cluster.DefaultMinRSABits }, candmap.MapType3},
		"64 people":        {func(m *candmap.Map) { addPeople(m, candmap.MaxPeople) }, candmap.MapType3},
		"65 people":        {func(m *candmap.Map) { addPeople(m, candmap.MaxPeople+1) }, candmap.MapType4},
		"another size":     {func(m *candmap.Map) { m.MinRSABits = cluster.LeastRSABits }, candmap.MapType4},
		"no reach":         {func(m *candmap.Map) { m.SSHReach = cluster.ReachNone }, candmap.MapType4},
		"a marked node":    {func(m *candmap.Map) { m.ScopeNodes = listIDs(4) }, candmap.MapType4},
		"an empty scope":   {func(m *candmap.Map) { m.AddScopedPerson(ct.Person("ann", 1), nil) }, candmap.MapType4},
		"an option": {func(m *candmap.Map) {
			ct.SetPeople(m, makeTokenPerson("ann", 1, cluster.KeyOptions{VerifyRequired: true}))
		}, candmap.MapType4},
	} {
		m := ct.Map(1)
		ct.SetFailoverBy(m, cluster.FailoverByVoters)
		c.change(m)
		m.ChooseFormat()
		if env := ct.Verified(m, 1).Envelope; env.PayloadType != c.want || candmap.TypeOfMap(env.Payload) != c.want {
			t.Errorf("%s: type %s, want %s", name, env.PayloadType, c.want)
		}
		m.MinRSABits = 0
		if _, err := m.Encode(); (err != nil) != (c.want == candmap.MapType4 && name != "another size") {
			t.Errorf("%s, as format 3: %v", name, err)
		}
	}
}

func TestFormat4IsNotTakenForFormat3(t *testing.T) {
	four, three := makeScopedMap(), ct.Map(1, 2, 3)
	ct.SetFailoverBy(three, cluster.FailoverByVoters)
	for kind, m := range map[string]*candmap.Map{candmap.MapType3: four, candmap.MapType4: three} {
		env := ct.SealBytes(kind, ct.Seal(m).Payload, 1, 2)
		if _, err := candmap.Genesis(env, env.Hash()); cluster.CodeOf(err) != cluster.CodeBadFormat {
			t.Errorf("%s as %s: %v", m.Type(), kind, err)
		}
	}
}

// Whatever the scopes are, a decoded map admits a person to exactly the nodes that were given.
func TestScopesSurviveEncoding(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		marked := subset(t, "scope nodes", ints(30)[1:], 0, 29)
		m, given := ct.Map(1), map[string][]int{}
		ct.SetScopeNodes(m, listIDs(marked...)...)
		for n := range rapid.IntRange(0, 6).Draw(t, "people") {
			options := cluster.KeyOptions{NoTouchRequired: rapid.Bool().Draw(t, "touch"), VerifyRequired: rapid.Bool().Draw(t, "verify")}
			p := makeTokenPerson(fmt.Sprint("p", n), n, options)
			given[p.Name] = subset(t, "scope", ints(30), 0, 30)
			m.AddScopedPerson(p, listIDs(given[p.Name]...))
		}
		payload := ct.Seal(m).Payload
		got, err := candmap.DecodeMap(payload)
		if err != nil || !bytes.Equal(ct.Seal(got).Payload, payload) {
			t.Fatalf("%s: %v", payload, err)
		}
		for i, p := range got.ScopedPeople {
			if !reflect.DeepEqual(p.Options, m.ScopedPeople[i].Options) {
				t.Fatalf("%s has the options %v", p.Name, p.Options)
			}
			for _, node := range ints(31) {
				id, want := ct.NodeID(node), slices.Contains(given[p.Name], node) && slices.Contains(marked, node)
				if slices.Contains(listNames(got.ListPeopleOn(id)), p.Name) != want || slices.Contains(got.ListNodesOf(&p), id) != want {
					t.Fatalf("%s on node %d: want %t", p.Name, node, want)
				}
			}
		}
	})
}

// makeCrowdedMap returns a map with 64 candidates, and 256 people in 32 scopes on 1,000 nodes.
func makeCrowdedMap(keys int) *candmap.Map {
	m, nodes := ct.Map(1, 2, 3), listIDs(ints(1000 + candmap.MaxCandidates)[candmap.MaxCandidates:]...)
	for _, n := range ints(candmap.MaxCandidates)[3:] {
		m.Candidates = append(m.Candidates, ct.Candidate(n, false))
	}
	ct.SetScopeNodes(m, nodes...)
	for n := range candmap.MaxAllPeople {
		p := candmap.Person{Name: fmt.Sprintf("person%03d", n)}
		for k := range keys {
			p.SSH = append(p.SSH, ct.SSHKey(p.Name, k))
		}
		m.AddScopedPerson(p, nodes[n%32:])
	}
	return m
}

func TestCrowdedMapFits(t *testing.T) {
	env, err := candmap.ParseEnvelope(ct.Seal(makeCrowdedMap(5), ints(candmap.MaxSignatures)...).Encode())
	if err != nil {
		t.Fatal(err)
	}
	if m, err := candmap.Genesis(env, env.Hash()); err != nil || len(m.Scopes) != 32 {
		t.Errorf("%d bytes: %v", len(env.Payload), err)
	}
	if _, err := makeCrowdedMap(candmap.MaxPersonKeys).Encode(); cluster.CodeOf(err) != cluster.CodeTooLarge {
		t.Errorf("with all keys: %v", err)
	}
	env.Payload = make([]byte, candmap.MaxMapPayload)
	if size := len(env.Encode()); size > candmap.MaxEnvelope {
		t.Errorf("the largest envelope has %d bytes", size)
	}
}

func listFormat4Vectors(t *testing.T) []docVector {
	good := string(ct.Seal(makeScopedMap()).Payload)
	change := func(name, old, new, want string) docVector {
		if !strings.Contains(good, old) {
			t.Fatalf("%s: %q is not in %s", name, old, good)
		}
		return doc("format 4: "+name, strings.Replace(good, old, new, 1), want)
	}
	_, scopes, _ := strings.Cut(good, `"min_rsa_bits":3072`)
	return []docVector{
		doc("format 4: four people in three scopes on nine nodes", good, "ok"),
		change("no scopes", scopes, `}`, "ok"),
		change("no reach", `"ssh_reach":"candidates"`, `"ssh_reach":"none"`, "ok"),
		change("empty lists", scopes, `,"scope_nodes":"","scopes":[],"scoped_people":[]}`, "bad_format"),
		change("scopes without min_rsa_bits", `"min_rsa_bits":3072,`, ``, "bad_format"),
		change("small RSA keys", `"min_rsa_bits":3072`, `"min_rsa_bits":1024`, "bad_format"),
		change("a part of a UUID", `","scopes"`, `/w==","scopes"`, "bad_format"),
		change("a candidate among the scope nodes", `"uuid":"`+ct.NodeID(3).String(), `"uuid":"`+ct.NodeID(7).String(), "bad_format"),
		change("a bit beyond the nodes", `"gIA="`, `"gMA="`, "bad_format"),
		change("a short bitmap", `"gIA="`, `"gA=="`, "bad_format"),
		change("null for a bitmap", `"AAA="`, `null`, "bad_format"),
		change("one scope twice", `"AAA="`, `"gIA="`, "bad_format"),
		change("a scope that is not listed", `"scope":2`, `"scope":3`, "bad_format"),
		change("a scoped person without a scope", `,"scope":0`, ``, "bad_format"),
		change("a scope among people", `"from":[]}],"failover_by"`, `"from":[],"scope":0}],"failover_by"`, "bad_format"),
		change("one name in both lists", `"name":"dana"`, `"name":"zoe"`, "bad_format"),
		change("an option that is false", `"verify_required":true`, `"verify_required":false`, "bad_format"),
		change("an option of a plain key", `"}],"from":[],"scope":0`, `","verify_required":true}],"from":[],"scope":0`, "bad_format"),
	}
}
