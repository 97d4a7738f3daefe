package recovery

import (
	"fmt"
	"testing"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/rpc"
)

func TestG5AnswersToRestore(t *testing.T) {
	l := newLone(t)
	m, err := candmap.Genesis(l.view.Map, l.view.Map.Hash())
	if err != nil {
		t.Fatal(err)
	}
	type health = rpc.HealthReply
	master, regular, other := m.Master, cluster.NewUUID(), cluster.DigestOf([]byte("other"))
	at, later := m.At(), cluster.Version{Epoch: m.Epoch, Version: m.Version + 1}
	for name, c := range map[string]struct {
		node     cluster.NodeID
		pinned   bool
		says     health
		confirms bool
		refusals string
	}{
		"silent":                {regular, false, health{}, false, "[]"},
		"same hash":             {regular, true, health{Version: at, Hash: m.Hash, Fresh: true}, true, "[]"},
		"not pinned":            {master, false, health{Version: at, Hash: m.Hash, Fresh: true}, false, "[]"},
		"no hash":               {regular, true, health{Version: at}, false, "[]"},
		"another hash":          {regular, true, health{Version: at, Hash: other}, false, "[newer-map]"},
		"fresh survivor":        {regular, true, health{Version: later, Hash: other, Fresh: true}, false, "[newer-map]"},
		"false master":          {regular, true, health{Version: at, Hash: m.Hash, Fresh: true, Master: true}, true, "[]"},
		"stale master":          {master, true, health{Version: at, Hash: m.Hash, Master: true}, true, "[]"},
		"master of 0.4.0":       {master, true, health{Version: at, Fresh: true}, false, "[running-master]"},
		"master after failover": {regular, true, health{Version: later, Hash: other, Fresh: true, Master: true}, false, "[running-master newer-map]"},
		"former master":         {master, true, health{Version: later, Hash: other, Fresh: true}, false, "[newer-map running-master]"},
		"master with a new key": {master, false, health{Version: later, Hash: other, Fresh: true, Master: true}, false, "[newer-map running-master]"},
	} {
		n := answer{HealthReply: c.says, node: candmap.RosterNode{UUID: c.node}, pinned: c.pinned}
		a := &archive{newest: m, answers: []answer{n}}
		var reasons []rpc.RestoreReason
		for _, r := range a.listRefusals(&rpc.RestoreRequest{}) {
			reasons = append(reasons, r.Reason)
		}
		if n.confirms(m) != c.confirms || fmt.Sprint(reasons) != c.refusals {
			t.Errorf("%s: confirms %t, refusals %v", name, n.confirms(m), reasons)
		}
	}
}
