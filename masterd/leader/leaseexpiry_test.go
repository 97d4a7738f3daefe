package leader

import (
	"testing"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// A node that has not confirmed the map which shortened the SSH lease may still apply the longer one.
func TestMissedShorterLeaseExtendsTheBound(t *testing.T) {
	lab := statetest.New(t)
	lab.Do(state.KindFeatureLevel, state.FeatureLevel{Level: cluster.FeatureLevel})
	earlier, short := lab.S.Head().Version, lab.Now.Add(time.Hour)
	long := lab.Now.Add(time.Duration(lab.S.Params.SSHLeaseSeconds) * time.Second)
	lab.Do(state.KindParamsChange, state.ParamsChange{Params: state.ParamsPatch{SSHLeaseSeconds: new(uint32(3600))}})
	records := readLeaseRecords(lab.S, Outcome{missed: []cluster.NodeID{statetest.ID(1)}})
	for held, isLong := range map[cluster.Version]bool{earlier: true, lab.S.Head().Version: false} {
		u := state.Unreachable{SSHUntil: stampTime(short)}
		extendSSHExpiry(&u, records.ListLongerLeases(held))
		if u.SSHUntil.After(long) != isLong {
			t.Errorf("a node with map %s: keys expire at %s; the longer lease ends at %s", held, u.SSHUntil, long)
		}
	}
}
