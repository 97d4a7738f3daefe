package leader

import (
	"context"
	"encoding/json"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// keylessNodes report no other access.
type keylessNodes struct{ Nodes }

func (keylessNodes) FetchAccess(context.Context, cluster.NodeID) (rpc.AccessReport, error) {
	return rpc.AccessReport{}, nil
}

// TestPollWaitsForRevocation: the job of a revocation asks the nodes itself, but one that hangs does not
// keep the list from being updated.
func TestPollWaitsForRevocation(t *testing.T) {
	for op, waits := range map[string]bool{
		`{"OP_ID":"OP_NODE_SET_PARAMS","node_name":"node2","master_candidate":false}`: true,
		`{"OP_ID":"OP_NODE_SET_PARAMS","node_name":"node2","master_candidate":true}`:  false,
	} {
		synctest.Test(t, func(t *testing.T) {
			lab := labOf(t, 1, 120)
			lab.Do(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{json.RawMessage(op)}, Summary: []string{"x"}})
			l, n := newReign(t, lab).l, lab.S.Node(statetest.ID(2))
			l.cfg.Nodes = keylessNodes{l.cfg.Nodes}
			l.push.contacts.noteAnswer(n.UUID, rpc.MapAck{Enforced: true, Version: lab.S.Head().Version}, l.now(), 0)
			l.ListAccessReports() // a reader makes the node due
			hasAsked := func() bool {
				l.pollAccess(t.Context())
				return l.access.getAnswers(n).report != nil
			}
			if asked := hasAsked(); asked == waits {
				t.Errorf("%s: the node was asked at once: %t", op, asked)
			}
			if time.Sleep(slowLimit); waits && hasAsked() {
				t.Errorf("%s: the node was asked while the job may wait for slow nodes", op)
			}
			time.Sleep(revocationPause - slowLimit)
			if !hasAsked() {
				t.Errorf("%s: the node was not asked after %s", op, revocationPause)
			}
		})
	}
}
