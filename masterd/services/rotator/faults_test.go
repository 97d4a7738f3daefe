package rotator

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/services/restarts"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

// noteReport gives the driver the report of the last node, as edited.
func (w *world) noteReport(edit func(*rpc.GrantsReport)) {
	r, err := w.AwaitGrants(context.Background(), statetest.ID(worldSize), rpc.GrantsSettleRequest{})
	w.must(err)
	edit(&r)
	w.driver.NoteServices(statetest.ID(worldSize), &r)
}

func (w *world) wantFaults(when string, want ...restarts.FaultKind) {
	var got []restarts.FaultKind
	for _, f := range w.driver.ListFaults(w.lab.S) {
		got = append(got, f.Kind)
	}
	if got = slices.Compact(got); !slices.Equal(got, want) {
		w.tb.Fatalf("%s: got the faults %v, want %v", when, got, want)
	}
}

func TestFaultsOfFilesMustLast(t *testing.T) {
	for name, edit := range map[string]func(*rpc.GrantsReport){
		"missing":       func(r *rpc.GrantsReport) { r.Grants = nil },
		"outdated":      func(r *rpc.GrantsReport) { r.Grants[1].Outdated = true },
		"write error":   func(r *rpc.GrantsReport) { r.Grants[1].Problem = "no space left on device" },
		"expired":       func(r *rpc.GrantsReport) { r.Grants[1].Ends = time.Unix(1, 0) },
		"earlier list":  func(r *rpc.GrantsReport) { r.List[0]++ },
		"earlier trust": func(r *rpc.GrantsReport) { r.Trust[0]++ },
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, cluster.FeatureLevel, "")
			w.noteReport(edit)
			time.Sleep(faultGracePeriod)
			w.wantFaults(name + ", in one report")

			w.noteReport(edit)
			w.wantFaults(name, restarts.FaultFiles)

			w.noteReport(func(*rpc.GrantsReport) {})
			w.wantFaults(name + ", repaired")
		})
	}
}

func TestNodeThatMakesProgressHasNoFault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, cluster.FeatureLevel, "")
		for i := range byte(3) {
			w.noteReport(func(r *rpc.GrantsReport) { r.Trust = cluster.Digest{i} })
			w.wantFaults("behind by one change")
			time.Sleep(faultGracePeriod)
		}
	})
}

func TestSilenceKeepsFaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, id := newWorld(t, cluster.FeatureLevel, ""), statetest.ID(worldSize)
		isReachable := true
		w.driver.IsReachable = func(cluster.NodeID, error) bool { return isReachable }
		w.noteReport(func(r *rpc.GrantsReport) { r.Units = []rpc.UnitReport{{Unit: "a.service", Problem: "it has failed"}} })

		w.driver.noteSilence(id, context.DeadlineExceeded)
		w.wantFaults("one missed answer", restarts.FaultUnloaded)

		time.Sleep(faultGracePeriod)
		w.driver.noteSilence(id, context.DeadlineExceeded)
		w.wantFaults("lasting silence", restarts.FaultSilent, restarts.FaultUnloaded)

		isReachable = false
		w.driver.noteSilence(id, context.DeadlineExceeded)
		w.wantFaults("the node is down")
	})
}
