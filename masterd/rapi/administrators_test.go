package rapi_test

import (
	"encoding/json"
	"net/netip"
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestAdministrators lists everybody, and the released call removes all access of a person.
func TestAdministrators(t *testing.T) {
	b := newBench(t, 2)
	b.runRemovals()
	cert := state.RAPIAdminChange{Name: "bob", Permission: cluster.PermissionRead, Digest: cluster.DigestOf([]byte("bob")), NotAfter: b.Now().AddDate(0, 0, 1)}
	b.Do(state.KindRAPIAdmin, cert)
	for i, name := range []string{"alice", "bob", "carol"} {
		a := state.Admin{Name: name, SSH: []cluster.SSHKey{statetest.SSHKey(20+i, name)}, FromNodes: []cluster.NodeID{statetest.ID(2)}}
		a.From = []netip.Prefix{netip.MustParsePrefix("192.0.2.1/32"), netip.MustParsePrefix("2001:db8::/32")}
		b.Do(state.KindAdmin, state.AdminChange{Name: name, Set: &a})
	}
	var list []wire.Person
	if err := json.Unmarshal([]byte(b.ask("GET", "/2/administrators", "").text), &list); err != nil || len(list) != 3 {
		t.Fatalf("%d people, %v", len(list), err)
	}
	for i, d := range list {
		hasCert := d.Permission != nil && d.Digest != nil && d.NotAfter != nil
		if d.Name != []string{"alice", "bob", "carol"}[i] || hasCert != (d.Name == "bob") || len(d.SSH) != 1 || strings.Join(d.From, " ") != "192.0.2.1 2001:db8::/32 node:node2.lab.test" {
			t.Errorf("%+v", d)
		}
	}
	for _, name := range []string{"alice", "bob"} {
		if got := b.ask("DELETE", "/2/administrators/"+name, ""); got.status != 200 {
			t.Errorf("%s: %d %s", name, got.status, got.text)
		}
	}
	if s, _ := b.State(); len(s.HeadMap().People) != 1 || len(s.RAPI.Admins) != 0 {
		t.Errorf("left: %+v, %+v", s.HeadMap().People, s.RAPI.Admins)
	}
	if got := b.ask("DELETE", "/2/administrators/carol", ""); got.status != 409 || !strings.Contains(got.text, "last SSH key") {
		t.Errorf("the last one: %d %s", got.status, got.text)
	}
	if got := b.ask("DELETE", "/2/administrators/carol?force=1", ""); got.status != 200 {
		t.Errorf("the last one, forced: %d %s", got.status, got.text)
	}
}
