package grants_test

import (
	"net/netip"
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

func addrs(list ...string) (out []netip.Addr) {
	for _, a := range list {
		out = append(out, netip.MustParseAddr(a))
	}
	return out
}

func listOf(name cluster.Name, items ...*grants.Item) *grants.List {
	for _, i := range items {
		i.Sealed()
	}
	return &grants.List{Name: name, Addresses: addrs("10.0.0.1", "fd00::1"), Items: items}
}

func TestResolve(t *testing.T) {
	c := grants.Certificate{Names: []string{"{name}", "db.example.com", "{addresses}", "10.0.0.1", "10.0.0.9", "node1.lab"}}
	dns, ips := c.Resolve(listOf("node1.lab"))
	if want := []string{"node1.lab", "db.example.com"}; !slices.Equal(dns, want) {
		t.Errorf("names: %q, want %q", dns, want)
	}
	if want := addrs("10.0.0.1", "fd00::1", "10.0.0.9"); !slices.Equal(ips, want) {
		t.Errorf("addresses: %v, want %v", ips, want)
	}
}

func TestRender(t *testing.T) {
	const text = "server {name} {\n  listen {addresses};\n  {nmae} {{name}}\n}"
	const want = "server node1.lab {\n  listen 10.0.0.1 fd00::1;\n  {nmae} {node1.lab}\n}"
	if got := new(grants.Item).Render(text, listOf("node1.lab")); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestDiff(t *testing.T) {
	cert := func(names ...string) *grants.Certificate { return &grants.Certificate{Authority: "a", Names: names} }
	before := listOf("node1.lab", &grants.Item{Name: "fixed", Certificate: cert("a.b")}, &grants.Item{Name: "named", Certificate: cert("{name}")},
		&grants.Item{Name: "old", Secret: "s"}, &grants.Item{Name: "token", Secret: "s"})
	after := listOf("node2.lab", &grants.Item{Name: "fixed", Certificate: cert("a.b")}, &grants.Item{Name: "named", Certificate: cert("{name}")},
		&grants.Item{Name: "new", Secret: "s"}, &grants.Item{Name: "token", Secret: "t"})
	added, changed, removed := grants.Diff(before, after)
	if !slices.Equal(added, []string{"new"}) || !slices.Equal(changed, []string{"named", "token"}) || !slices.Equal(removed, []string{"old"}) {
		t.Errorf("added %q, changed %q, removed %q", added, changed, removed)
	}
	if added, _, _ := grants.Diff(nil, before); len(added) != 4 {
		t.Errorf("from nothing: added %q", added)
	}
	if _, _, removed := grants.Diff(before, nil); len(removed) != 4 {
		t.Errorf("to nothing: removed %q", removed)
	}
}

func TestQualify(t *testing.T) {
	c, err := grants.Parse("f", "[grant.x]\nsecret = \"a\"\nto = [\"node:web1\", \"node:web1.lab\", \"node:gone\", \"tag:web1\"]")
	if err != nil {
		t.Fatal(err)
	}
	unknown := c.Qualify(func(ref string) (cluster.Name, bool) { return "web1.lab", ref == "web1" || ref == "web1.lab" })
	if !slices.Equal(unknown, []string{"gone"}) {
		t.Errorf("unknown: %q", unknown)
	}
	if want := []string{"node:gone", "node:web1.lab", "tag:web1"}; !slices.Equal(c.Grants[0].To, want) {
		t.Errorf("selectors: %q, want %q", c.Grants[0].To, want)
	}
}
