package jobs

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/engine"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestG7LossOfRoleWaitsForRaft: while raft counts the vote of a former voter, the cluster may need
// a machine that is about to be set up anew.
func TestG7LossOfRoleWaitsForRaft(t *testing.T) {
	const still = "raft still counts the vote of node node3.lab.test"
	for name, c := range map[string]struct {
		op, log, err string
	}{
		"demote": {op: modify(3, `"master_candidate":false,"auto_promote":true`), log: still},
		"remove": {op: remove(3), log: still[:len("raft still counts the vote of node")]}, // its name is forgotten
		"readd":  {op: readd(3), err: "cannot be added again yet: " + still},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 4, 3)
				w.votes = []cluster.NodeID{statetest.ID(3)}
				start := time.Now()
				j := w.finish(w.submit(c.op))
				if took := time.Since(start); took < engine.VotesLimit || took > 2*engine.VotesLimit {
					t.Errorf("it waited %s", took)
				}
				if failed := j.Status == state.JobError; failed != (c.err != "") || !strings.Contains(j.Error, c.err) || !strings.Contains(logOf(j), c.log) {
					t.Errorf("job is %s: %s\n%s", j.Status, j.Error, logOf(j))
				}
				w.votes = nil
				if j := w.finish(w.submit(c.op)); j.Status != state.JobSuccess {
					t.Errorf("the same again: job is %s: %s", j.Status, j.Error)
				}
			})
		})
	}
}
