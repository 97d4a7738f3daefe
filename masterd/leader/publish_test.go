package leader

import (
	"context"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/candmap"
	"rolekey/candmap/candmaptest"
	"rolekey/masterd/state"
	"rolekey/masterd/state/statetest"
)

// TestMovedNodeIsAwaited: calls to a node's former address keep failing until the new one is published.
func TestMovedNodeIsAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ids, world := nodeIDs(2), newNodeds()
		before, err := candmaptest.BuildRoster([]candmap.RosterNode{candmaptest.RosterNode(1), candmaptest.RosterNode(2)}, nil)
		if err != nil {
			t.Fatal(err)
		}
		moved := candmaptest.RosterNode(1)
		moved.Addresses = []netip.Addr{netip.MustParseAddr("198.51.100.44")}
		after, err := candmaptest.BuildRoster([]candmap.RosterNode{moved, candmaptest.RosterNode(2)}, nil)
		if err != nil {
			t.Fatal(err)
		}
		world.up(ids[0])
		p, began := fakePusher(world), time.Now()
		defer p.drainDeliveries()
		for _, id := range slices.Repeat(ids, givenUpAfter) {
			p.contacts.noteFailure(id, context.DeadlineExceeded, began)
		}
		env, at := theMap()
		o := p.deliverToAll(t.Context(), delivery{nodes: ids, moved: listMoved(before, after), env: env, at: at}, nil)
		if !slices.Equal(o.effective, ids[:1]) || time.Since(began) > 0 {
			t.Errorf("%v confirmed after %s, want the moved node without a wait for the dead one", o.effective, time.Since(began))
		}
	})
}

func TestChangeIsPublishedAndCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReign(t, labOf(t, 3, 120))
		r.world.up(members(1, 3)...) // node 4 is dead
		r.lead()
		time.Sleep(time.Minute)
		result, o, err := r.l.Change(t.Context(), state.KindParamsChange,
			state.ParamsChange{Params: state.ParamsPatch{LeaseSeconds: new(uint32(60))}}, state.Meta{Actor: "test"})
		if err != nil {
			t.Fatal(err)
		}
		if len(o.effective) != 3 || !slices.Equal(o.missed, members(4, 4)) {
			t.Errorf("effective on %d, missed %v", len(o.effective), o.missed)
		}
		for i := 1; i <= 3; i++ {
			if r.version(i) != result.Version {
				t.Errorf("node %d was given map %s, want %s", i, r.version(i), result.Version)
			}
		}
		u := r.l.listUnreachable(o)
		if len(u) != 1 || u[0].Node != "node4.lab.test" || u[0].RPCUntil == nil || u[0].RPCUntil.After(r.l.now().Add(120*time.Second+r.l.FindMargins().Common.Allowance)) {
			t.Errorf("unreachable %+v", u)
		}
	})
}

// TestOfflineNodesAreNotWaitedFor, and not counted; they are told all the same.
func TestOfflineNodesAreNotWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lab := labOf(t, 3, 120)
		for _, i := range []int{3, 4} {
			lab.Do(state.KindNodeChange, state.NodeChange{Node: statetest.ID(i), Flags: &state.FlagPatch{Offline: new(true)}})
		}
		r := newReign(t, lab)
		r.world.up(members(1, 3)...) // node 3 is offline, and answers; node 4 does not
		r.lead()
		start := time.Now()
		result, o, err := r.l.Change(t.Context(), state.KindParamsChange,
			state.ParamsChange{Params: state.ParamsPatch{LeaseSeconds: new(uint32(60))}}, state.Meta{Actor: "test"})
		if err != nil {
			t.Fatal(err)
		}
		if took := time.Since(start); took > 0 {
			t.Errorf("it waited %s for an offline node", took)
		}
		if len(o.effective) != 2 || len(o.missed) > 0 {
			t.Errorf("effective on %v, missed %v", o.effective, o.missed)
		}
		synctest.Wait()
		if r.version(3) != result.Version {
			t.Errorf("an offline node that answers was given map %s", r.version(3))
		}
	})
}

// TestMissedMapIsAnnouncedOnce, also if a job's confirmation is the first to deliver it.
func TestMissedMapIsAnnouncedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReign(t, labOf(t, 2, 1800))
		r.world.up(members(1, 2)...) // node 3 is dead
		r.lead()
		time.Sleep(time.Minute)
		countBeacons := func() int {
			synctest.Wait()
			r.world.mu.Lock()
			defer r.world.mu.Unlock()
			return r.world.nodes[statetest.ID(2)].beacons
		}
		before := countBeacons()
		r.l.signing.Add(1) // keeps the reconciler from publishing the map
		defer r.l.signing.Add(-1)
		_, err := r.l.cfg.Raft.Propose(t.Context(), state.KindParamsChange,
			state.ParamsChange{Params: state.ParamsPatch{LeaseSeconds: new(uint32(3600))}}, state.Meta{Time: candmap.Stamp(r.l.now()), Actor: "test"})
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if _, err := r.l.ConfirmMap(t.Context()); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			if got := countBeacons() - before; got != 1 {
				t.Fatalf("node 2 has received %d beacons since the change, want 1", got)
			}
		}
	})
}
