package cli

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

func TestAdoptionShowsInInfoAndPreventsDestroy(t *testing.T) {
	m := master(t, 1)
	m.serveNoded(rpc.LocalStatusReply{State: "member"})
	m.b.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
	m.b.Do(state.KindParamsChange, statetest.GanetiParams(cluster.GanetiFull))
	m.b.Do(state.KindGaneti, state.GanetiChange{Mode: cluster.GanetiFull, UUID: statetest.GanetiUUID})
	if text := m.want(Cluster, "info", "--json"); !strings.Contains(strings.ReplaceAll(text, " ", ""), `"ganeti":"full"`) {
		t.Error(text)
	}
	if m.fail(ExitFailed, "rolekey ganeti release", Cluster, "destroy", "--yes-do-it"); m.left != 0 {
		t.Error("the cluster was destroyed")
	}
}
