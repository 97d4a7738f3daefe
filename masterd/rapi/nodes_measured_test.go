package rapi_test

import (
	"slices"
	"testing"

	"rolekey/cluster"
	"rolekey/masterd/rapi"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// TestNodesTellWhatTheyHave: monitoring made for Ganeti calculates with these.
func TestNodesTellWhatTheyHave(t *testing.T) {
	b := newBench(t, 4)
	b.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(3), Flags: &state.FlagPatch{Offline: new(true)}})
	has := &rpc.Resources{MemTotal: 24103, MemFree: 23288, DiskTotal: 1000, CPUs: 8, Sockets: 2, NUMANodes: 1}
	at := cluster.Version{Epoch: 1, Version: 1}
	b.Confirm(
		rapi.NodeStatus{Node: statetest.ID(1), Version: at, Resources: has}, rapi.NodeStatus{Node: statetest.ID(3), Version: at, Resources: has},
		rapi.NodeStatus{Node: statetest.ID(4), Version: at, Resources: &rpc.Resources{MemTotal: 5, MemFree: 1 << 40, DiskTotal: -1, DiskFree: 7}},
	)
	numbers := func(n wire.Node) (out []int) {
		for _, v := range []*int{n.MTotal, n.MFree, n.MNode, n.DTotal, n.DFree, n.CTotal, n.CNOS, n.CSockets, n.CNodes} {
			if v == nil {
				return append(out, -1)
			}
			out = append(out, *v)
		}
		return out
	}
	var list []wire.Node
	b.want("GET", "/2/nodes?bulk=1", "", &list)
	for i, want := range [][]int{{24103, 23288, 815, 1000, 0, 8, 8, 2, 1}, {-1}, {-1}, {5, 5, 0, -1}} {
		if got := numbers(list[i]); !slices.Equal(got, want) {
			t.Errorf("node %d: %v, want %v", i+1, got, want)
		}
	}
}
