package verify

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/internal/report/readiness"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

func TestStateIsDiscardedOnlyIfAnotherIsIntact(t *testing.T) {
	lost := &readiness.StartFiles{Faults: []readiness.FileFault{{Kind: readiness.KindState, Text: "raft.db is missing"}}}
	for name, tc := range map[string]struct {
		other *readiness.StartFiles
		want  Repair
	}{
		"intact":           {&readiness.StartFiles{Intact: true}, RepairRekey},
		"no report":        {nil, RepairNone},
		"locked or behind": {&readiness.StartFiles{}, RepairNone},
		"lost, too":        {lost, RepairNone},
		"noded is faulty":  {&readiness.StartFiles{Intact: true, Faults: []readiness.FileFault{{Kind: readiness.KindNodeFile}}}, RepairNone},
	} {
		f := newField(t)
		c := &check{s: f.lab.S, held: f.held, reported: reported{counts: map[string]int{}}, out: func(string) {}}
		c.facts = map[cluster.NodeID]rpc.NodeFacts{
			statetest.ID(1): {StartFiles: tc.other},
			statetest.ID(2): {StartFiles: lost},
			statetest.ID(4): {StartFiles: &readiness.StartFiles{Intact: true}}, // no candidate
		}

		c.reportStartFiles(c.s.Node(statetest.ID(2)))
		c.reportStartFiles(c.s.Node(statetest.ID(3))) // it has sent no facts
		if len(c.findings) != 1 {
			t.Fatalf("%s: got %d findings, want 1", name, len(c.findings))
		}
		if got := c.findings[0]; got.Repair != tc.want || !strings.HasPrefix(got.Stored.Remedies[0].Command, "gnt-cluster backup") {
			t.Errorf("%s: got %q and %q, want %q and a backup first", name, got.Repair, got.Row.Remedy, tc.want)
		}
	}
}
