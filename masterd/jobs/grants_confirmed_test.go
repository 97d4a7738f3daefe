package jobs

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"testing"
	"testing/synctest"

	"rolekey/cluster"
	"rolekey/masterd/engine"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
	"rolekey/rpc"
)

var unselectedTag = tagOp(opcode.TagsSet, "node", "node2.lab.test", `"tags":["unselected"]`)

// longReign is a master that stays in office for several jobs.
type longReign struct {
	*world
	stop func()
}

func beginReign(w *world) longReign {
	ctx, cancel := context.WithCancel(w.t.Context())
	runner, done := w.newRunner(w), make(chan error)
	go func() { done <- runner.Run(ctx) }()
	return longReign{w, func() { cancel(); <-done }}
}

// wantAsked runs op, checks which nodes the job has asked about their services, and returns the job.
func (r longReign) wantAsked(op string, want ...int) *state.Job {
	r.t.Helper()
	r.do(state.KindJobSubmit, state.JobSubmit{Ops: []json.RawMessage{json.RawMessage(op)}, Summary: []string{"a job"}})
	id := slices.Max(slices.Collect(maps.Keys(r.State().Jobs)))
	for changed := r.Watch(); !r.job(id).Status.Ended(); changed = r.Watch() {
		if err := engine.AwaitChannel(r.t.Context(), changed); err != nil {
			r.t.Fatal(err)
		}
	}
	synctest.Wait()

	var got []int
	for i, times := range r.asked() {
		if times > 0 {
			got = append(got, i+1)
		}
	}
	if j := r.job(id); j.Status != state.JobSuccess || !slices.Equal(got, want) {
		r.t.Errorf("%s is %s (%s) and has asked nodes %v, want %v", op, j.Status, j.Error, got, want)
	}
	return r.job(id)
}

// withConfirmedGrants runs test after all four nodes have confirmed their grants.
func withConfirmedGrants(t *testing.T, test func(t *testing.T, r *longReign)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 4, 3)
		w.grant()
		r := beginReign(w)
		defer func() { r.stop() }()
		r.wantAsked(bringGrants, 1, 2, 3, 4)
		test(t, &r)
	})
}

func TestJobsThatChangeNoGrantAskNoConfirmedNode(t *testing.T) {
	withConfirmedGrants(t, func(t *testing.T, r *longReign) {
		for _, op := range []string{
			unselectedTag,
			tagOp(opcode.TagsDel, "node", "node2.lab.test", `"tags":["unselected"]`),
			tagOp(opcode.TagsSet, "cluster", "", `"tags":["unselected"]`),
			setCluster(`"lease_seconds":77`),
			setCluster(`"lease_seconds":77`),
			modify(4, `"master_candidate":false`),
			bringGrants,
		} {
			r.wantAsked(op)
		}
	})
}

func TestDoubtfulNodesAreAskedAgain(t *testing.T) {
	node3 := statetest.ID(3)
	for name, c := range map[string]struct {
		event func(r *longReign)
		asked []int
	}{
		"failover": {func(r *longReign) { r.stop(); *r = beginReign(r.world) }, []int{1, 2, 3, 4}},
		"renewal":  {func(r *longReign) { r.issue() }, []int{1, 2, 3, 4}},
		"restart of noded": {func(r *longReign) {
			r.Rotator().FindInstance = func(id cluster.NodeID) (instance cluster.UUID, isConnected bool) {
				if id == node3 {
					instance[0] = 1
				}
				return instance, true
			}
		}, []int{3}},
		"a poll finds a failed reload": {func(r *longReign) {
			report, _ := r.AwaitGrants(r.t.Context(), node3, rpc.GrantsSettleRequest{})
			report.Units = []rpc.UnitReport{{Unit: "x.service", Problem: "failed"}}
			r.Rotator().NoteServices(node3, &report)
			r.asked()
		}, []int{3}},
	} {
		t.Run(name, func(t *testing.T) {
			withConfirmedGrants(t, func(t *testing.T, r *longReign) {
				c.event(r)
				r.wantAsked(unselectedTag, c.asked...)
				r.wantAsked(unselectedTag)
			})
		})
	}
}

func TestConfirmationDoesNotCoverANewIncarnation(t *testing.T) {
	withConfirmedGrants(t, func(t *testing.T, r *longReign) {
		s := r.State()
		n := *s.Node(statetest.ID(4))
		n.Issued = new(*n.Issued)
		n.Incarnation++
		n.Issued.Incarnation++
		if r.Rotator().HasConfirmed(s, &n) {
			t.Error("the confirmation of the former machine still holds")
		}
	})
}

// TestIncompleteJobAsksAgainWhenRepeated: only the answer to a job is a confirmation.
func TestIncompleteJobAsksAgainWhenRepeated(t *testing.T) {
	withConfirmedGrants(t, func(t *testing.T, r *longReign) {
		r.at(3).services.spoil = func(report *rpc.GrantsReport) {
			report.Units = []rpc.UnitReport{{Unit: "x.service", Problem: "failed"}}
		}

		revoke := remove(4)
		for _, asked := range [][]int{{1, 2, 3}, {3}, {3}} {
			if j := r.wantAsked(revoke, asked...); len(j.Unreachable) != 1 {
				t.Errorf("unreachable %v, want node 3", j.Unreachable)
			}
		}

		r.at(3).services.spoil = nil
		report, _ := r.AwaitGrants(t.Context(), statetest.ID(3), rpc.GrantsSettleRequest{})
		r.Rotator().NoteServices(statetest.ID(3), &report)
		r.asked()
		if j := r.wantAsked(revoke, 3); len(j.Unreachable) > 0 {
			t.Errorf("unreachable %v", j.Unreachable)
		}
		r.wantAsked(revoke)
	})
}

// TestDeliveryOfGrantsAsksNodesWithUnits, because it reports the units that have failed.
func TestDeliveryOfGrantsAsksNodesWithUnits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := beginReign(NewUnitsWorld(t))
		defer r.stop()
		r.wantAsked(bringGrants, 1, 2, 3, 4)
		r.wantAsked(bringGrants, 1, 2, 3, 4)
		r.wantAsked(unselectedTag)
	})
}
