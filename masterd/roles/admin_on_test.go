package roles_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// newScopedLab adds dana with the scope tag:db to people. Nodes 2 and 3 have that tag, and node 3
// is master capable. Node 4 is isolated and has the tag web.
func newScopedLab(t *testing.T) *statetest.Lab {
	l := people(t)
	l.Add(4)
	l.Isolate(2, "db")
	l.Isolate(4, "web")
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(3), AddTags: []string{"db"}})
	commitAdmin(t, l, roles.AdminRequest{Name: "dana", New: true, SSH: listKey(4), On: on("tag:db")})
	return l
}

func on(selectors ...string) *[]string { return &selectors }

func listKey(i int) *[]cluster.SSHKey { return &[]cluster.SSHKey{personKey(i)} }

func commitAdmin(t *testing.T, l *statetest.Lab, r roles.AdminRequest) roles.AdminPlan {
	t.Helper()
	p, err := roles.PlanAdmin(l.S, r, l.S.RAPI.AdminNamed(r.Name) != nil, l.Now)
	if err != nil {
		t.Fatalf("%+v: %v", r, err)
	}
	l.Do(state.KindAdmin, state.AdminChange{Name: r.Name, Set: p.Next})
	return p
}

func makeCertificate(l *statetest.Lab, name string, p cluster.Permission) state.RAPIAdminChange {
	return state.RAPIAdminChange{Name: name, Permission: p, Digest: cluster.DigestOf([]byte(name)), NotAfter: l.Now.Add(time.Hour)}
}

func TestScopeIsRefused(t *testing.T) {
	l := newScopedLab(t)
	l.Do(state.KindRAPIAdmin, makeCertificate(l, "carol", cluster.PermissionWrite))
	var many []string
	for i := range state.MaxScopeTags + 1 {
		many = append(many, fmt.Sprint("tag:t", i))
	}
	for _, c := range []struct {
		want string
		r    roles.AdminRequest
	}{
		{"cannot be negated", roles.AdminRequest{Name: "dana", On: on("!tag:db")}},
		{"cannot be negated", roles.AdminRequest{Name: "dana", On: on("tag:!db")}},
		{"cannot be negated", roles.AdminRequest{Name: "dana", On: on("node:!node2")}},
		{"each one by itself", roles.AdminRequest{Name: "dana", On: on("tag:db,tag:web")}},
		{"want tag:TAG, node:NAME or all", roles.AdminRequest{Name: "dana", On: on("db")}},
		{"want tag:TAG, node:NAME or all", roles.AdminRequest{Name: "dana", On: on("")}},
		{"want tag:TAG, node:NAME or all", roles.AdminRequest{Name: "dana", On: on("role:regular")}},
		{"want tag:TAG, node:NAME or all", roles.AdminRequest{Name: "dana", On: on("removed-node:node9.lab.test")}},
		{"want 1 to", roles.AdminRequest{Name: "dana", On: on("tag:")}},
		{"'all' cannot be combined", roles.AdminRequest{Name: "dana", On: on("tag:db", "all")}},
		{"Node 'nosuch' not known", roles.AdminRequest{Name: "dana", On: on("node:nosuch")}},
		{"has 65 tags", roles.AdminRequest{Name: "dana", On: &many}},
		{"nothing that --on could limit", roles.AdminRequest{Name: "bob", On: on("tag:db")}},
		{"with another scope: tag:db", roles.AdminRequest{Name: "dana", New: true, SSH: listKey(4), On: on()}},
		{"with another scope: all", roles.AdminRequest{Name: "alice", New: true, SSH: listKey(1), Recipient: new(ageKey), On: on("none")}},
		{"scope and a recipient key", roles.AdminRequest{Name: "dana", Recipient: new(ageKey)}},
		{"scope and a recipient key", roles.AdminRequest{Name: "alice", On: on("tag:db"), Force: true}},
		{"scope and the permission admin", roles.AdminRequest{Name: "dana", Permission: cluster.PermissionAdmin}},
		{"scope and the permission write", roles.AdminRequest{Name: "carol", SSH: listKey(5), On: on("tag:db")}},
		{"last SSH key of the administrators without a scope", roles.AdminRequest{Name: "alice", On: on("tag:db"), Recipient: new("")}},
		{"last SSH key of the administrators without a scope", roles.AdminRequest{Name: "alice", RemoveSSH: []string{"all"}}},
	} {
		var refused *roles.PrereqError
		if _, err := roles.PlanAdmin(l.S, c.r, true, l.Now); !errors.As(err, &refused) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v, want %q", c.r, err, c.want)
		}
	}
	for _, r := range []roles.AdminRequest{
		{Name: "carol", SSH: listKey(5), On: on("tag:db"), Permission: cluster.PermissionRead},
		{Name: "alice", On: on("tag:db"), Recipient: new(""), Force: true},
		{Name: "dana", On: on("all"), Recipient: new(ageKey), Permission: cluster.PermissionAdmin},
	} {
		if _, err := roles.PlanAdmin(l.S, r, true, l.Now); err != nil {
			t.Errorf("%+v: %v", r, err)
		}
	}
}

// TestStateRefusesScopedPowers: the guards hold for commands that no plan has checked.
func TestStateRefusesScopedPowers(t *testing.T) {
	l := newScopedLab(t)
	l.Do(state.KindRAPIAdmin, makeCertificate(l, "carol", cluster.PermissionWrite))
	dana := *l.S.Admin("dana")
	unlocks, carol, unsorted := dana, state.Admin{Name: "carol", SSH: *listKey(5), Scope: dana.Scope}, dana
	unlocks.Recipient, unsorted.Scope = ageKey, &state.Scope{Tags: []string{"web", "db"}}
	for want, c := range map[string]state.AdminChange{
		"recipient key":    {Name: "dana", Set: &unlocks},
		"permission admin": {Name: "dana", Set: &dana, Cert: new(makeCertificate(l, "dana", cluster.PermissionAdmin))},
		"permission write": {Name: "carol", Set: &carol},
		"not sorted":       {Name: "dana", Set: &unsorted},
	} {
		if _, err := l.Try(state.KindAdmin, c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
	}
	if _, err := l.Try(state.KindRAPIAdmin, makeCertificate(l, "dana", cluster.PermissionWrite)); err == nil {
		t.Error("dana got a certificate with the permission write")
	}
	l.Do(state.KindRAPIAdmin, makeCertificate(l, "dana", cluster.PermissionRead))
}

// TestScopeStays: only --on widens a scope.
func TestScopeStays(t *testing.T) {
	l := newScopedLab(t)
	l.Do(state.KindRAPIAdmin, makeCertificate(l, "dana", cluster.PermissionRead))
	if p := commitAdmin(t, l, roles.AdminRequest{Name: "dana", New: true, SSH: listKey(4)}); !p.NoOp() {
		t.Errorf("a repeated add changes %v", p.Results)
	}
	commitAdmin(t, l, roles.AdminRequest{Name: "dana", RemoveSSH: []string{"all"}})
	if p := commitAdmin(t, l, roles.AdminRequest{Name: "dana", New: true, SSH: listKey(5)}); p.Nodes.After != 1 || l.S.HeadMap().Person("dana") != nil {
		t.Errorf("the next key opens %d nodes", p.Nodes.After)
	}
	commitAdmin(t, l, roles.AdminRequest{Name: "dana", On: on("node:node4")})
	l.Do(state.KindNodeRemove, state.NodeRemove{Node: statetest.ID(4)})
	listed := l.S.ListSelectors(l.S.Admin("dana").Scope)
	if p := commitAdmin(t, l, roles.AdminRequest{Name: "dana", On: &listed}); !p.NoOp() || p.Nodes.After != 0 {
		t.Errorf("%v: changes %v, and opens %d nodes", listed, p.Results, p.Nodes.After)
	}
}

func TestPlanDescribesNodes(t *testing.T) {
	l := newScopedLab(t)
	const text = "[grant.dbpass]\nto = [\"tag:db\"]\nsecret = \"a\"\n[grant.webpass]\nto = [\"tag:web\"]\nsecret = \"b\"\n"
	config, err := grants.Parse("grants.toml", text)
	if err != nil {
		t.Fatal(err)
	}
	l.Do(state.KindGrants, state.GrantsChange{Text: text, Config: *config, Was: cluster.DigestOf([]byte(l.S.GrantsText()))})
	l.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(4), Flags: &state.FlagPatch{Offline: new(true)}})
	for _, c := range []struct {
		on       *[]string
		results  string
		messages []string
	}{
		{on("tag:db", "node:node2", "tag:db"), "[[on tag:db, node:node2.lab.test]]", []string{
			"no access to node node3.lab.test, although tag:db selects it (master capable", "gnt-node modify --master-capable=no node3.lab.test",
			"root on 1 of 4 nodes: node2.lab.test", "these grants: dbpass\n",
		}},
		{on("tag:web", "tag:wbe"), "[[on tag:wbe, tag:web] [nodes_gained 1] [nodes_lost 1]]", []string{
			"no node matches tag:wbe", "WARNING: person dana: as root on the nodes of the scope, can read the keys, secrets and files of these grants: webpass\n", "could read the keys and secrets of these grants: dbpass.",
		}},
		{on("node:node1"), "[[on node:node1.lab.test] [nodes_lost 1]]", []string{"make another node the master", "root on no node"}},
		{on("none"), "[[on none]]", []string{"(none) selects no node"}},
		{on(), "[[on all] [nodes_gained 4]]", nil},
		{on("tag:db"), "[[on tag:db] [nodes_lost 3]]", []string{"was root on the master candidates"}},
	} {
		p, said := commitAdmin(t, l, roles.AdminRequest{Name: "dana", On: c.on}), ""
		for _, m := range p.Messages {
			said += m.String() + "\n"
		}
		if fmt.Sprint(p.Results) != c.results || slices.ContainsFunc(c.messages, func(want string) bool { return !strings.Contains(said, want) }) {
			t.Errorf("%v: %v\n%s", *c.on, p.Results, said)
		}
	}
}

// TestScopedPersonIsNotTheLast: dana's access does not end, and still nobody will open all nodes.
func TestScopedPersonIsNotTheLast(t *testing.T) {
	l := newScopedLab(t)
	end := l.Now.Add(time.Hour)
	warns := func(name string) bool {
		p := commitAdmin(t, l, roles.AdminRequest{Name: name, Until: &end})
		return slices.ContainsFunc(p.Messages, func(m roles.Message) bool { return strings.Contains(m.Text, "no administrator can log in") })
	}
	if !warns("alice") || warns("dana") {
		t.Error("only the end of alice's access deserves the warning")
	}
}
