package mapsync

import (
	"testing"
	"time"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/rpc"
)

// split returns a fleet in which nodes 2 and 3 have a map with other voters, and node 1
// has one that only former voters signed. Node 4 heard nothing for an hour.
func split(t *testing.T) (f *fleet, away *Feed, truth, lie candmap.Envelope) {
	f = newFleet(t)
	m := f.next()
	ct.SetVoters(m, 3)
	truth = ct.Seal(m, 1, 2, 3)
	m = f.next()
	m.LeaseSeconds = 60
	lie = ct.Seal(m, 1, 2)
	for n := 1; n <= 4; n++ {
		f.add(n)
	}
	for n, env := range map[int]candmap.Envelope{1: lie, 2: truth, 3: truth} {
		if _, err := f.nodes[ct.NodeID(n)].Deliver(t.Context(), &rpc.MapDelivery{Maps: []candmap.Envelope{env}}); err != nil {
			t.Fatal(err)
		}
	}
	f.clock.Advance(time.Hour)
	return f, f.nodes[ct.NodeID(4)], truth, lie
}

// A node that was away follows the branch of most others, whoever calls first.
func TestMostOthersDecide(t *testing.T) {
	f, n, truth, lie := split(t)
	if _, err := n.Deliver(t.Context(), &rpc.MapDelivery{Maps: []candmap.Envelope{lie}}); err == nil {
		t.Error("the map of former voters is accepted")
	}
	if v := n.cfg.Keeper.View(); v.Map.Hash != truth.Hash() || n.Undecided() != nil {
		t.Fatalf("it holds %s: %v", v.At(), n.Undecided())
	}
	if _, err := n.DeliverBeacon(ct.Beacon(f.first, ct.Epoch0.Add(time.Hour), 1, 2)); err == nil || n.cfg.Keeper.Fresh() {
		t.Errorf("a beacon of former voters: %v", err)
	}
}

// A beacon of former voters does not make the node fresh, but has it ask the others.
func TestBeaconOfFormerVoters(t *testing.T) {
	f, n, truth, _ := split(t)
	_, _ = n.DeliverBeacon(ct.Beacon(f.first, ct.Epoch0.Add(time.Hour), 1, 2))
	if v := n.cfg.Keeper.View(); v.Map.Hash != truth.Hash() || n.cfg.Keeper.Fresh() {
		t.Errorf("it holds %s, fresh %v", v.At(), n.cfg.Keeper.Fresh())
	}
}

// The others have renewed their keys. They are asked at their addresses.
func TestAllKeysWereRenewed(t *testing.T) {
	f, n, truth, lie := split(t)
	f.renewed = true
	_, _ = n.Deliver(t.Context(), &rpc.MapDelivery{Maps: []candmap.Envelope{lie}})
	if v := n.cfg.Keeper.View(); v.Map.Hash != truth.Hash() {
		t.Errorf("it holds %s: %v", v.At(), n.Undecided())
	}
}

// If nobody answers, the node goes on with its voters, and accepts no others.
func TestNobodyAnswers(t *testing.T) {
	f, n, truth, _ := split(t)
	f.refuse = cluster.Errorf(cluster.CodeUnavailable, "nobody answers")
	if _, err := n.DeliverBeacon(ct.Beacon(f.first, ct.Epoch0.Add(time.Hour), 1, 2)); err != nil || !n.cfg.Keeper.Fresh() {
		t.Fatalf("fresh %v, %v", n.cfg.Keeper.Fresh(), err)
	}
	_, err := n.Deliver(t.Context(), &rpc.MapDelivery{Maps: []candmap.Envelope{truth}})
	if cluster.CodeOf(err) != cluster.CodeMapUnconfirmed || n.Undecided() == nil {
		t.Errorf("other voters: %v; status: %v", err, n.Undecided())
	}
}

// The others do not agree. The node waits, and says so.
func TestNoMajority(t *testing.T) {
	f, n, truth, _ := split(t)
	delete(f.nodes, ct.NodeID(3))
	_, err := n.Deliver(t.Context(), &rpc.MapDelivery{Maps: []candmap.Envelope{truth}})
	if cluster.CodeOf(err) != cluster.CodeMapUnconfirmed || n.Undecided() == nil || n.cfg.Keeper.View().At() != f.first.At() {
		t.Errorf("%v; status: %v", err, n.Undecided())
	}
	for _, env := range []candmap.Envelope{ct.Seal(f.first, 1, 2), truth} { // the map in force, or another one
		if _, err := n.Trust(t.Context(), env.Hash()); err != nil || n.Undecided() != nil || n.cfg.Keeper.View().Map.Hash != env.Hash() {
			t.Errorf("local root decides: %v; status: %v", err, n.Undecided())
		}
	}
}
