package mapsync

import (
	"testing"
	"testing/synctest"

	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
)

// A candidate that withholds maps is not asked again before all others, and a round makes one call.
func TestPullsRotate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		for n := 1; n <= 3; n++ {
			f.add(n)
		}
		node := f.add(4)
		asked := map[cluster.NodeID]int{}
		f.calls = func(to cluster.NodeID) { asked[to]++ }

		var last cluster.NodeID
		for range 30 {
			last = node.pullFromNext(t.Context(), last)
		}

		for n := 1; n <= 3; n++ {
			if got := asked[ct.NodeID(n)]; got != 10 {
				t.Errorf("candidate %d got %d calls, want 10", n, got)
			}
		}
	})
}
