package rapi

import (
	"strings"
	"testing"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/health"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestExportIsNoWiderThanAccess: a key that opens nothing gets no line, and its reason is given.
func TestExportIsNoWiderThanAccess(t *testing.T) {
	key, other, now := statetest.SSHKey(1, "bob"), statetest.SSHKey(2, "bob"), statetest.Epoch
	bob := candmap.Person{Name: "bob", SSH: []cluster.SSHKey{key}}
	for reason, e := range map[string]keyExport{
		"suspended":  {listed: []candmap.Person{{Name: "bob", SSH: []cluster.SSHKey{other}}}},
		"expired":    {listed: []candmap.Person{{Name: "bob", SSH: bob.SSH, Until: now.Add(-time.Second)}}},
		"noded deny": {listed: []candmap.Person{bob}, denied: map[string]cluster.Name{"bob": "node2"}},
	} {
		e.now = now
		e.addPerson(&state.Admin{Name: "bob", SSH: bob.SSH})
		if len(e.out.Lines) > 0 || len(e.out.LeftOut) != 1 || !strings.Contains(e.out.LeftOut[0].Reason, reason) {
			t.Errorf("%s: %+v", reason, e.out)
		}
	}
}

func TestExportNeedsAllDenials(t *testing.T) {
	n := &state.Node{UUID: statetest.ID(2), Name: "node2"}
	for names, isWhole := range map[string]bool{"alice, bob": true, "alice, bob, …": false, "alice, bob …": false} {
		var h health.Assessment
		h.Contacts = map[cluster.NodeID]health.Contact{n.UUID: {Denied: names}}
		if index, err := indexDenials(&h, []*state.Node{n}); (err == nil) != isWhole || isWhole && index["bob"] != n.Name {
			t.Errorf("%q: %v, %v", names, index, err)
		}
	}
}
