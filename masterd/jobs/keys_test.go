package jobs

import (
	"testing"
	"testing/synctest"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// TestNewNodeNeedsAMoment: a node that refuses its first order, because it is not fresh yet or has
// another map than the order names, becomes a candidate all the same. One that never takes it does
// not, and its job says why.
func TestNewNodeNeedsAMoment(t *testing.T) {
	for _, c := range []struct {
		refusals int
		refusal  error
		want     bool
	}{
		{1, cluster.Errorf(cluster.CodeMapStale, "not now"), true},
		{8, cluster.Errorf(cluster.CodeMapStale, "not now"), true},
		{1000, cluster.Errorf(cluster.CodeMapStale, "not now"), false},
		{1, cluster.Errorf(cluster.CodeMapOlder, "not now"), true},
		{1, cluster.Errorf(cluster.CodeBusy, "not now"), true},
		{1, cluster.Errorf(cluster.CodeConflict, "not now"), false},
		{1, &rpc.StampError{Refusal: cluster.Errorf(cluster.CodeConflict, "this node still holds an older map")}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 2, 2)
			w.do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{CandidatePoolSize: new(3)}})
			w.do(state.KindNodeChange, state.NodeChange{Node: w.node(2).UUID, Flags: &state.FlagPatch{MasterCandidate: new(false)}})
			w.at(2).refuse, w.at(2).refusal = c.refusals, c.refusal
			j := w.finish(w.submit(add(2)))
			if got := w.node(2).Flags.MasterCandidate; got != c.want || (j.Status == state.JobSuccess) != c.want {
				t.Errorf("%d refusals, %v: candidate %t, job %s: %s", c.refusals, c.refusal, got, j.Status, j.Error)
			}
		})
	}
}
