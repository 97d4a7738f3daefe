package keyserver

import (
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/rpc"
)

func TestMachineWithARevokedTokenGetsNoGrants(t *testing.T) {
	n := newcomerOf(t, newOffice(t), 2, pki.RecordSpec{})
	n.mustAdmit()
	call := Call{Node: n.rec.Node, Pin: pinOf(t, n.identity)}
	if _, _, err := n.s.grantee(call); err != nil {
		t.Fatalf("a joining node is refused: %v", err)
	}

	n.o.lab.Do(state.KindJoinTokenRevoke, state.JoinTokenRevoke{ID: n.rec.ID})
	if _, err := n.s.Grants(call, rpc.GrantsRequest{}); cluster.CodeOf(err) != cluster.CodeConflict {
		t.Errorf("got %v, want a refusal", err)
	}
}
