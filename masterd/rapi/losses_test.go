package rapi_test

import (
	"encoding/json"
	"net/netip"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestLossIsRevocation: the place in the queue follows from what a request takes away in the present state.
func TestLossIsRevocation(t *testing.T) {
	b, key := newBench(t, 3), statetest.SSHKey(9, "bob")
	b.Do(state.KindAdmin, state.AdminChange{
		Name: "bob",
		Set:  &state.Admin{Name: "bob", SSH: []cluster.SSHKey{key}, From: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}, FromNodes: []cluster.NodeID{statetest.ID(2)}},
		Cert: &state.RAPIAdminChange{Name: "bob", Permission: cluster.PermissionWrite, Digest: cluster.DigestOf(nil), NotAfter: b.Now().AddDate(0, 0, 1)},
	})
	keys, _ := json.Marshal([]cluster.SSHKey{key})
	const bob = "/2/administrators/bob/access"
	add := `{"new":true,"ssh":` + string(keys)
	for _, c := range []struct {
		verb, path, body string
		want             bool
	}{
		{"PUT", bob, add + `}`, false},
		{"PUT", bob, add + `,"from":["192.0.2.0/24","node:node2"]}`, false},
		{"PUT", bob, add + `,"from":["192.0.0.0/16","10.77.0.0/16"]}`, false},
		{"PUT", bob, add + `,"from":["192.0.2.0/25","node:node2"]}`, true},
		{"PUT", bob, add + `,"from":["192.0.2.0/24"]}`, true},
		{"PUT", bob, add + `,"until":"2100-01-01T00:00:00Z"}`, true},
		{"PUT", bob, add + `,"certificate":{"permission":"read","csr":"","days":1}}`, true},
		{"PUT", bob, add + `,"certificate":{"permission":"admin","csr":"","days":1}}`, false},
		{"PUT", bob, add + `,"certificate":{"permission":"admin","csr":"AA==","days":1}}`, true},
		{"PUT", bob, `{"from":["192.0.2.0/24","node:node2"]}`, true}, // it may repeat a revocation
		{"DELETE", "/2/administrators/nobody/access", "", true},      // a waiting job may add the person
		{"POST", "/2/nodes/node2/modify", `{"addresses":["10.77.9.9"]}`, true},
		{"POST", "/2/nodes/node2/modify", `{"secondary_ip":"10.77.9.9"}`, false},
		{"POST", "/2/nodes/node3/modify", `{"addresses":["10.77.9.9"]}`, false},
	} {
		if got := b.ask(c.verb, c.path, c.body); got.status != 200 {
			t.Fatalf("%+v: %d %s", c, got.status, got.text)
		}
		s, _ := b.State()
		if j := s.Jobs[s.NextJob-1]; state.IsRootRevocation("root (local socket)", j.Ops) != c.want {
			t.Errorf("%+v: %s", c, j.Ops[0])
		}
		if s.RAPI.AdminNamed("bob").Permission != cluster.PermissionWrite || len(s.Node(statetest.ID(2)).Addresses) != 1 {
			t.Fatalf("%+v has changed the state", c)
		}
	}
}

func TestNodeRemovalTakesForce(t *testing.T) {
	b := newBench(t, 2)
	for query, want := range map[string]bool{"": false, "?force=0": false, "?force=1": true} {
		b.ask("DELETE", "/2/nodes/node2"+query, "")
		if s, _ := b.State(); opcode.ParseRequest(s.Jobs[s.NextJob-1].Ops[0]).Force != want {
			t.Errorf("%q: %s", query, s.Jobs[s.NextJob-1].Ops[0])
		}
	}
}
