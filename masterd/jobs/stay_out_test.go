package jobs

import (
	"strings"
	"testing"

	"rolekey/masterd/state"
	"rolekey/masterd/verify"
)

// TestDemotedNodeStaysOut: whom an administrator demoted, nobody but an administrator
// promotes. The pool takes others, and is content without if there are none.
func TestDemotedNodeStaysOut(t *testing.T) {
	demoted := modify(3, `"master_candidate":false,"auto_promote":true`)
	for name, c := range map[string]struct {
		nodes  int
		before string // a first order; "": it is demoted
		then   string
		joins  int // the node that the pool takes; 0: none
		want   bool
	}{
		"another is removed":      {nodes: 5, then: remove(2), joins: 5},
		"larger pool":             {nodes: 5, then: setCluster(`"candidate_pool_size":5`), joins: 5},
		"there is no other":       {nodes: 3, then: setCluster(`"candidate_pool_size":5`)},
		"repair":                  {nodes: 3, then: repairOp},
		"drained and back":        {nodes: 3, before: modify(3, `"drained":true`), then: modify(3, `"drained":false`)},
		"offline and back":        {nodes: 3, before: modify(3, `"offline":true`), then: modify(3, `"offline":false`)},
		"joins again":             {nodes: 3, then: add(3)},
		"promoted":                {nodes: 3, then: modify(3, `"master_candidate":true`), want: true},
		"declared capable, taken": {nodes: 3, before: modify(3, `"master_capable":true`), then: setCluster(`"candidate_pool_size":4`), want: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, c.nodes, 3)
			w.findings = []*verify.Finding{makeFault(0, "ERROR", verify.RepairPool)}
			for _, op := range []string{demoted, c.before, c.then} {
				if op == "" {
					continue
				}
				if j := w.finish(w.submit(op)); j.Status != state.JobSuccess {
					t.Fatalf("%s: job is %s: %s", op, j.Status, j.Error)
				}
			}
			if got := w.node(3).Flags.MasterCandidate; got != c.want {
				t.Errorf("it is a candidate: %t", got)
			}
			if c.joins > 0 && !w.node(c.joins).Flags.MasterCandidate {
				t.Errorf("node %d did not take the place", c.joins)
			}
		})
	}
}

// TestStayingOutIsSaid, also of a node that is no candidate as it is.
func TestStayingOutIsSaid(t *testing.T) {
	w := newWorld(t, 4, 3)
	j := w.finish(w.submit(modify(4, `"master_candidate":false`)))
	if !w.node(4).StaysOut || !strings.Contains(logOf(j), "stays out of the candidate pool") {
		t.Errorf("log %q", logOf(j))
	}
	again := w.finish(w.submit(modify(4, `"master_candidate":false`)))
	wantSuccess(t, again, `[]`)
	if strings.Contains(logOf(again), "stays out") {
		t.Errorf("it is decided twice: %q", logOf(again))
	}
	j = w.finish(w.submit(setCluster(`"candidate_pool_size":4`)))
	if !strings.Contains(logOf(j), "only 3 of 4 nodes, because an administrator has demoted node4.lab.test") {
		t.Errorf("log %q", logOf(j))
	}
}
