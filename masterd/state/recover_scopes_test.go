package state_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"
	"pgregory.net/rapid"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

var tokenKey = cluster.SSHKey{
	Type: ssh.KeyAlgoSKED25519,
	Blob: ssh.Marshal(struct{ Type, Key, Application string }{ssh.KeyAlgoSKED25519, strings.Repeat("k", 32), "ssh:"}),
}

// newDatabaseLab returns a cluster in which alice and bob are root everywhere, and dana on the
// nodes 4 and 5 with the tag db. Node 6 is isolated, too, and node 7 is not.
func newDatabaseLab(t *testing.T) *statetest.Lab {
	l := staffed(t, state.LevelScopes)
	for i := 5; i <= 7; i++ {
		l.Add(i)
	}
	l.Isolate(4, "db")
	l.Isolate(5, "db")
	l.Isolate(6, "web")
	limitToTags(l, "dana", "db")
	return l
}

// limitToTags makes a person root on the nodes with these tags; none: on all nodes.
func limitToTags(l *statetest.Lab, name string, tags ...string) {
	a := state.Admin{Name: name, SSH: keysOf(name)}
	if old := l.S.Admin(name); old != nil {
		a.SSH = old.SSH
	}
	if len(tags) > 0 {
		a.Scope = &state.Scope{Tags: tags}
	}
	setPerson(l, a)
}

func giveTokenKey(l *statetest.Lab, o cluster.KeyOptions) {
	a := *l.S.Admin("dana")
	a.SSH, a.Options = []cluster.SSHKey{tokenKey}, a.Options.With(tokenKey, o)
	setPerson(l, a)
}

func dropTag(l *statetest.Lab, i int, tag string) {
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(i), DelTags: []string{tag}})
}

func unmarkNode(i int) state.NodeChange {
	return state.NodeChange{Node: statetest.ID(i), Flags: &state.FlagPatch{MasterCapable: new(true)}, Unmark: true}
}

// listRootNodes returns the numbers of the nodes that a map gives to a person.
func listRootNodes(m *candmap.Map, name string) (nodes string) {
	for i := 1; i <= 7; i++ {
		if slices.ContainsFunc(m.ListPeopleOn(statetest.ID(i)), func(p candmap.Person) bool { return p.Name == name }) {
			nodes += fmt.Sprint(i)
		}
	}
	return nodes
}

func TestG4RecoverKeepsScopes(t *testing.T) {
	for name, c := range map[string]struct {
		since                     func(*statetest.Lab)
		who, nodes, scope, advice string
	}{
		"unchanged":    {func(l *statetest.Lab) { dropPerson(l, "bob") }, "dana", "45", "tag:db", ""},
		"another key":  {func(l *statetest.Lab) { giveTokenKey(l, cluster.KeyOptions{VerifyRequired: true}) }, "dana", "45", "tag:db", ""},
		"tag removed":  {func(l *statetest.Lab) { dropTag(l, 4, "db") }, "dana", "5", "node:node5.lab.test", "modify dana --on tag:db"},
		"tag added":    {func(l *statetest.Lab) { l.Isolate(7, "db") }, "dana", "457", "node:node4.lab.test", "modify dana --on tag:db"},
		"no node left": {func(l *statetest.Lab) { limitToTags(l, "dana", "other") }, "dana", "", "none", "modify dana --on tag:db"},
		"was everywhere": {
			func(l *statetest.Lab) { limitToTags(l, "bob", "web") }, "bob", "6", "node:node6.lab.test", "modify bob --on SELECTOR",
		},
		"new person":     {func(l *statetest.Lab) { limitToTags(l, "emil", "web") }, "emil", "6", "node:node6.lab.test", "modify emil --on SELECTOR"},
		"now everywhere": {func(l *statetest.Lab) { limitToTags(l, "dana") }, "dana", "1234567", "", ""},
		"master capable": {func(l *statetest.Lab) { l.Do(state.KindNodeChange, unmarkNode(4)) }, "dana", "5", "tag:db", ""},
	} {
		l := newDatabaseLab(t)
		old := l.S
		c.since(l)
		s := mustDecode(t, snapshot(t, mustRecover(t, old, revival(l, 1))))
		a, warnings := s.Admin(c.who), strings.Join(old.ListScopeWarnings(s, l.S.HeadMap()), "\n")
		scope := strings.Join(s.ListSelectors(a.Scope), " ")
		if got := listRootNodes(s.HeadMap(), c.who); got != c.nodes || !strings.HasPrefix(scope, c.scope) {
			t.Errorf("%s: root on %q by %q, want %q by %q", name, got, scope, c.nodes, c.scope)
		}
		if !strings.Contains(warnings, c.advice) || c.advice == "" && strings.Contains(warnings, "admin modify") {
			t.Errorf("%s: warnings %q, want %q", name, warnings, c.advice)
		}
		if want := l.S.Admin(c.who).Options; a.Options.Find(tokenKey) != want.Find(tokenKey) {
			t.Errorf("%s: options %v, want %v", name, a.Options, want)
		}
	}
}

// TestG4RecoverFromBeforeScopes: the state is of a level without scopes.
func TestG4RecoverFromBeforeScopes(t *testing.T) {
	l := staffed(t, state.LevelScopes-1)
	l.Add(5)
	old := l.S
	l.Isolate(4, "db")
	l.Isolate(5, "db")
	limitToTags(l, "bob", "db")
	l.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(5)})
	s := mustDecode(t, snapshot(t, mustRecover(t, old, revival(l, 1))))
	if got := listRootNodes(s.HeadMap(), "bob"); got != "4" || s.FeatureLevel != state.LevelScopes || !s.IsMarked(statetest.Name(4)) || !s.IsMarked(statetest.Name(5)) {
		t.Errorf("bob is root on %q at level %d; removed: %+v", got, s.FeatureLevel, s.Removed)
	}
}

// TestG4RestoreOntoMarkedNode: only the newest map marks node 6, and node 5 is removed.
func TestG4RestoreOntoMarkedNode(t *testing.T) {
	l := newDatabaseLab(t)
	old := l.S
	limitToTags(l, "emil", "web")
	l.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(5)})
	for name, c := range map[string]struct {
		as, hostKeys, address int
		want                  string
	}{
		"in its place": {6, 9, 9, "cannot become the master"}, "with its host key": {9, 6, 9, "the former node6"},
		"at a removed one's address": {9, 9, 5, "the former node5"}, "in place of another": {7, 9, 9, ""}, "beside": {9, 9, 9, ""},
	} {
		a, keys, r := statetest.Node(9), statetest.Keys(9, 0), revival(l, c.as)
		r.Old, r.Replace = true, &state.Node{
			UUID: statetest.ID(c.as), Incarnation: l.S.NextIncarnation(statetest.ID(c.as)), Name: statetest.Name(c.as), Addresses: statetest.Node(c.address).Addresses,
			Ports: a.Ports, HostKeys: statetest.Node(c.hostKeys).HostKeys, Server: []cluster.Digest{a.Server}, Identity: []cluster.Digest{a.Identity}, Keys: &keys,
		}
		s, err := state.Recover(old, r)
		said := fmt.Sprint(err)
		if err == nil {
			said = strings.Join(old.ListScopeWarnings(s, l.S.HeadMap()), "\n")
		}
		if !strings.Contains(said, c.want) || c.want == "" && (err != nil || strings.Contains(said, "the former")) {
			t.Errorf("%s: %q, want %q", name, said, c.want)
		}
	}
}

// TestG4RecoverKeepsFormat4Settings recovers with a newest map that has them, and with one that has not.
func TestG4RecoverKeepsFormat4Settings(t *testing.T) {
	l := staffed(t, state.LevelScopes)
	for _, want := range []state.ParamsPatch{
		{MinRSABits: new(cluster.LeastRSABits), SSHReach: new(cluster.ReachNone)}, {MinRSABits: new(cluster.DefaultMinRSABits), SSHReach: new(cluster.ReachMaster)},
	} {
		old := l.S
		l.Do(state.KindParamsChange, state.ParamsChange{Params: want})
		if p := mustRecover(t, old, revival(l, 1)).Params; p.LeastRSABits() != *want.MinRSABits || p.SSHReach != *want.SSHReach {
			t.Errorf("%d bits and reach %s, want %d and %s", p.LeastRSABits(), p.SSHReach, *want.MinRSABits, *want.SSHReach)
		}
	}
}

// changeScopesAtRandom tries one command that concerns scopes.
func changeScopesAtRandom(t *rapid.T, l *statetest.Lab) {
	i, tags := rapid.IntRange(4, 7).Draw(t, "node"), []string{rapid.SampledFrom([]string{"db", "web"}).Draw(t, "tag")}
	name, node := rapid.SampledFrom([]string{"bob", "dana", "emil"}).Draw(t, "person"), statetest.ID(i)
	try := func(kind string, body any) { _, _ = l.Try(kind, body) } // a refused command changes nothing
	switch rapid.IntRange(0, 9).Draw(t, "command") {
	case 0:
		try(state.KindAdmin, state.AdminChange{Name: name})
	case 1:
		limitToTags(l, name)
	case 2, 3:
		limitToTags(l, name, tags...)
	case 4:
		try(state.KindNodeChange, state.NodeChange{Node: node, AddTags: tags})
	case 5:
		try(state.KindNodeChange, state.NodeChange{Node: node, DelTags: tags})
	case 6:
		try(state.KindNodeChange, unmarkNode(i))
	case 7:
		try(state.KindNodeChange, state.NodeChange{Node: node, Flags: &state.FlagPatch{MasterCapable: new(false)}, Isolate: true})
	case 8:
		try(state.KindNodeRemove, state.NodeRemove{Node: node})
	case 9:
		if l.S.Node(node) != nil {
			l.ReportIsolation(i)
		}
	}
}

// checkNoWider fails if a map gives somebody a node that the limit does not, or lacks one of its marks.
func checkNoWider(t *rapid.T, s *state.State, limit *candmap.Map) {
	for _, p := range s.HeadMap().ListAllPeople() {
		got, most := listRootNodes(s.HeadMap(), p.Name), listRootNodes(limit, p.Name)
		if strings.ContainsFunc(got, func(node rune) bool { return !strings.ContainsRune(most, node) }) {
			t.Fatalf("%s is root on %q, and map %s gave %q", p.Name, got, limit.At(), most)
		}
	}
	for _, id := range limit.ScopeNodes {
		if n := s.Node(id); !n.WasScoped || n.Flags.MasterCapable || n.WasCandidate {
			t.Fatalf("the mark is lost: %+v", n)
		}
	}
}

// TestG4RecoveryNeverWidensAScope recovers from a random earlier state with the newest map, and
// then with an earlier map, which the newest one overrules.
func TestG4RecoveryNeverWidensAScope(t *testing.T) {
	start := newDatabaseLab(t)
	rapid.Check(t, func(t *rapid.T) {
		l := *start
		l.TB = t
		history := []statetest.Lab{l}
		for range rapid.IntRange(1, 12).Draw(t, "commands") {
			changeScopesAtRandom(t, &l)
			history = append(history, l)
		}
		own, newest, roster := rapid.SampledFrom(history).Draw(t, "own"), l.S.HeadMap(), l.S.Roster()
		l.S = mustDecode(t, snapshot(t, mustRecover(t, own.S, revival(&l, 1))))
		for _, p := range newest.ListAllPeople() {
			if got, want := listRootNodes(l.S.HeadMap(), p.Name), listRootNodes(newest, p.Name); got != want {
				t.Fatalf("%s is root on %q, want %q", p.Name, got, want)
			}
		}
		answerIsolation(&l)
		checkNoWider(t, l.S, newest)

		l.S = mustRecover(t, own.S, revival(&own, 1))
		answerIsolation(&l)
		report(&l, &state.Overruled{Map: &candmap.Verified{Map: newest}, Roster: roster})
		checkNoWider(t, mustDecode(t, snapshot(t, l.S)), newest)
	})
}

func answerIsolation(l *statetest.Lab) {
	for i := 4; i <= 7; i++ {
		if l.S.Node(statetest.ID(i)) != nil {
			l.ReportIsolation(i)
		}
	}
}

// TestG4SuspendedScopes: ! marks what is only listed.
func TestG4SuspendedScopes(t *testing.T) {
	untag := func(l *statetest.Lab) { dropTag(l, 4, "db") }
	confirm := func(l *statetest.Lab) {
		l.Do(state.KindReturnedConfirm, state.ReturnedConfirm{Holder: state.HolderPerson, Name: "dana"})
	}
	scopeBob := func(l *statetest.Lab) { limitToTags(l, "bob", "web") }
	again := func(l *statetest.Lab) { l.S = mustRecover(t, l.S, revival(l, 2)) }
	for name, c := range map[string]struct {
		majority, then   func(*statetest.Lab)
		want, who, nodes string
	}{
		"tag removed":      {untag, nil, "dana scope", "dana", "5"},
		"root repeats it":  {untag, untag, "", "dana", "5"},
		"root confirms":    {untag, confirm, "", "dana", "45"},
		"another recovery": {untag, again, "dana scope", "dana", "5"},
		"wider":            {func(l *statetest.Lab) { limitToTags(l, "dana") }, nil, "", "dana", "45"},
		"removed":          {func(l *statetest.Lab) { dropPerson(l, "dana") }, nil, "dana ssh-key", "dana", ""},
		"was everywhere":   {scopeBob, nil, " scope-mark, bob scope", "bob", "6"},
		"not isolated yet": {func(l *statetest.Lab) { l.Isolate(7, "x"); limitToTags(l, "bob", "x") }, nil, " scope-mark, bob scope", "bob", ""},
		"the last keys spare no scoped person": {func(l *statetest.Lab) {
			untag(l)
			dropPerson(l, "bob")
			setPerson(l, state.Admin{Name: "alice", SSH: keysOf("a3"), Recipient: "age1alice"})
		}, nil, "alice ssh-key!, alice ssh-key!, bob ssh-key, dana scope", "dana", "5"},
	} {
		l := newDatabaseLab(t)
		if report(l, overrule(t, l, c.majority)); c.then != nil {
			c.then(l)
		}
		if got, nodes := summarize(l.S.ListReturned()), listRootNodes(l.S.HeadMap(), c.who); got != c.want || nodes != c.nodes {
			t.Errorf("%s: %q and root on %q, want %q and %q", name, got, nodes, c.want, c.nodes)
		}
		if got := l.S.CountNodes(l.Now)[c.who].Open; got != len(c.nodes) {
			t.Errorf("%s: %d nodes are counted, want %d", name, got, len(c.nodes))
		}
		for i := 1; i <= 7 && c.nodes != ""; i++ {
			if got := l.S.IsInScope(l.S.Admin(c.who), l.S.Node(statetest.ID(i))); got != strings.Contains(c.nodes, fmt.Sprint(i)) {
				t.Errorf("%s: node %d is in the scope: %t", name, i, got)
			}
		}
	}
}

// TestG4RecoverDuringSuspendedScope: alice has a recipient key and a certificate, and the newest map
// limits her only by a suspension that the older state lacks.
func TestG4RecoverDuringSuspendedScope(t *testing.T) {
	l := newDatabaseLab(t)
	cert(l, "alice")
	o := overrule(t, l, func(l *statetest.Lab) {
		dropPerson(l, "alice")
		setPerson(l, state.Admin{Name: "alice", SSH: keysOf("a1", "a2"), Scope: &state.Scope{Tags: []string{"db"}}})
	})
	old := l.S
	report(l, o)
	s := mustRecover(t, old, revival(l, 2))
	if got, lost := listRootNodes(s.HeadMap(), "alice"), old.Access().Without(s.Access())["alice"]; got != "45" || len(lost) != 2 {
		t.Errorf("alice is root on %q, and loses %q", got, lost)
	}
}

func TestG4SuspendedKeyOptions(t *testing.T) {
	l, strict := newDatabaseLab(t), cluster.KeyOptions{VerifyRequired: true}
	giveTokenKey(l, cluster.KeyOptions{NoTouchRequired: true})
	report(l, overrule(t, l, func(l *statetest.Lab) { giveTokenKey(l, strict) }))
	if got := l.S.HeadMap().FindScopedPerson("dana").Options.Find(tokenKey); got != strict || summarize(l.S.ListReturned()) != "dana key-options" {
		t.Errorf("options %q, returned: %s", got, summarize(l.S.ListReturned()))
	}
	if giveTokenKey(l, strict); len(l.S.ListReturned()) > 0 {
		t.Errorf("after root has repeated it: %s", summarize(l.S.ListReturned()))
	}
}

// TestG4MarkOfCandidateWaits: the overruled map marks a node that has become a candidate since.
func TestG4MarkOfCandidateWaits(t *testing.T) {
	l, node := newDatabaseLab(t), statetest.ID(7)
	o := overrule(t, l, func(l *statetest.Lab) { l.Isolate(7, "db") })
	l.Promote(7)
	if report(l, o); summarize(l.S.ListReturned()) != " scope-mark!" || l.S.Node(node).WasScoped {
		t.Fatalf("returned: %s", summarize(l.S.ListReturned()))
	}
	l.Do(state.KindNodeChange, state.NodeChange{Node: node, Flags: &state.FlagPatch{MasterCandidate: new(false)}})
	if n := l.S.Node(node); summarize(l.S.ListReturned()) != " scope-mark" || !n.WasScoped || n.Flags.MasterCapable {
		t.Fatalf("returned: %s; %+v", summarize(l.S.ListReturned()), n)
	}
	if l.Do(state.KindNodeChange, unmarkNode(7)); len(l.S.ListReturned()) > 0 || l.S.Node(node).WasScoped {
		t.Errorf("after root has made it master capable: %s", summarize(l.S.ListReturned()))
	}
}
