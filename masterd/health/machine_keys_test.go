package health

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/readiness"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state/statetest"
)

func TestKeyOfAnotherNodeIsNoEmergencyKey(t *testing.T) {
	const ofNode, ofPerson = "SHA256:node", "SHA256:person"
	lab, _ := foundWithAlice(t)
	lab.S.Revocations.RootKeys = map[cluster.NodeID]remaining.RootKeys{
		statetest.ID(2): {Files: map[string]string{ofNode: "/root/.ssh/id_ed25519"}},
	}

	for wantMissing, keys := range map[bool][]string{true: {ofNode}, false: {ofNode, ofPerson}} {
		report := readiness.Node{HasEmergencyKey: new(true), EmergencyKeys: &keys, MachineKeys: &[]string{"SHA256:ganeti"}}
		nodes := map[cluster.NodeID]readiness.Node{statetest.ID(1): report}
		k := assessEmergencyKey(lab.S, nodes, lab.Now)
		if (len(k.MissingOn) == 1) != wantMissing || len(k.UnknownOn) > 0 {
			t.Errorf("%v: got %+v, want missing: %t", keys, k, wantMissing)
		}
		if notices := listEmergencyNotices(lab.S, nodes, k); wantMissing && !strings.Contains(notices[0].Subjects[0].Detail, ofNode) {
			t.Errorf("the notice does not say which key is a node's: %+v", notices)
		}
	}
}
