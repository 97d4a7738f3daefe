package jobs

import (
	"bytes"
	"errors"
	"math"
	"testing"
	"testing/synctest"

	"rolekey/cluster"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
)

// refuseMaster has node i refuse so many orders for keys, as after it has missed a change of master.
func (w *world) refuseMaster(i, orders int) {
	w.at(i).refuse = orders
	w.at(i).refusal = &cluster.Error{Code: cluster.CodeNotMaster, Message: "only the master may do this", Node: string(w.node(i).Name)}
}

// behindCases are operations that give a node an order for keys.
var behindCases = map[string]struct {
	node    int
	op      string
	without state.JobStatus // if the node never obeys
}{
	"promotion":             {4, modify(4, `"master_candidate":true`), state.JobError},
	"SSH keys":              {2, renew(`"new_ssh_keys":true`), state.JobSuccess},
	"the master's SSH keys": {1, renew(`"new_ssh_keys":true`), state.JobError},
	"signing keys":          {2, renew(`"new_signing_keys":true`), state.JobSuccess},
}

// TestOrderWaitsForNodeThatMissedMaster: the node obeys as soon as it has fetched the map.
func TestOrderWaitsForNodeThatMissedMaster(t *testing.T) {
	for name, c := range behindCases {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 4, 3)
			w.refuseMaster(c.node, 3)
			j := w.finish(w.submit(c.op))
			if err := errors.Join(w.rolled(), w.settled()); err != nil || j.Status != state.JobSuccess || isIncomplete(j) {
				t.Errorf("%s: job is %s, %s: %v\n%s", name, j.Status, j.OpResult[0], err, logOf(j))
			}
		})
	}
}

// TestRefusalOfNodeEndsNoTerm: the master that gave the order records the end of the job.
func TestRefusalOfNodeEndsNoTerm(t *testing.T) {
	for name, c := range behindCases {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 4, 3)
			w.refuseMaster(c.node, math.MaxInt)
			id := w.submit(c.op)
			if err := w.reign(id); err != nil || w.job(id).Status != c.without {
				t.Errorf("%s: job is %s, want %s; the master stopped: %v", name, w.job(id).Status, c.without, err)
			}
		})
	}
}

func isIncomplete(j *state.Job) bool {
	return bytes.Contains(j.OpResult[0], []byte(opcode.ResultIncomplete))
}
