package mapsync

import (
	"errors"
	"testing"
	"time"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
	"rolekey/rpc"
)

// deliverMap gives a node a map without the documents of its roster.
func (f *fleet) deliverMap(n *Feed, m *candmap.Map) {
	f.t.Helper()
	if _, err := n.Deliver(f.t.Context(), &rpc.MapDelivery{Maps: []candmap.Envelope{ct.Seal(m, 1, 2)}}); err != nil {
		f.t.Fatal(err)
	}
}

// A node learns from the candidates that it was removed. It ignores them while it gets
// beacons from the master.
func TestRemoved(t *testing.T) {
	f := newFleet(t)
	n := f.add(4)
	f.deliverMap(f.add(1), f.next())
	f.denies = func() bool { return true }
	if err := n.Ask(t.Context(), ct.NodeID(1)); cluster.CodeOf(err) != cluster.CodeNotInRoster {
		t.Error(err)
	}
	if n.Removed() == n.cfg.Keeper.Fresh() {
		t.Errorf("removed: %v, and its map is fresh: %v", n.Removed(), n.cfg.Keeper.Fresh())
	}
	f.clock.Advance(time.Hour)
	if !n.Removed() {
		t.Error("it does not believe the candidates")
	}
	if _, err := n.DeliverBeacon(ct.Beacon(f.first, ct.Epoch0.Add(time.Hour), 1, 2)); err != nil || n.Removed() {
		t.Errorf("the master counts on it, and it says that it is removed; %v", err)
	}
}

// A refusal counts only if the candidate knows more than the node.
func TestWhoseRefusalCounts(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(f *fleet, node, candidate *Feed)
		removed bool
	}{
		"ahead":        {func(f *fleet, _, candidate *Feed) { f.deliverMap(candidate, f.next()) }, true},
		"behind":       {func(f *fleet, node, _ *Feed) { f.deliverMap(node, f.next()) }, false},
		"the same map": {func(*fleet, *Feed, *Feed) {}, false},
		"the same map, whose roster the node lacks": {func(f *fleet, node, candidate *Feed) {
			m := f.next()
			m.Roster = ct.Roster(1, 2, 3).Hash()
			f.deliverMap(node, m)
			f.deliverMap(candidate, m)
		}, true},
		"catches up after its refusal": {func(f *fleet, _, candidate *Feed) {
			f.denies = func() bool {
				f.denies = nil
				f.deliverMap(candidate, f.next())
				return true
			}
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(t)
			node := f.add(4)
			f.denies = func() bool { return true }
			c.prepare(f, node, f.add(1))
			f.clock.Advance(time.Hour)
			err := node.Ask(t.Context(), ct.NodeID(1))
			if err == nil || node.Removed() != c.removed || errors.Is(err, ErrRemoved) != c.removed {
				t.Errorf("removed: %v, want %v: %v", node.Removed(), c.removed, err)
			}
		})
	}
}
