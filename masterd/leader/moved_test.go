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
)

// TestMovedNodeIsAwaited: calls to a node's former address keep failing until the new one is published.
func TestMovedNodeIsAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ids, world := nodeIDs(2), newNodeds()
		before, err := candmap.NewRoster([]candmap.RosterNode{candmaptest.RosterNode(1), candmaptest.RosterNode(2)}, nil)
		if err != nil {
			t.Fatal(err)
		}
		moved := candmaptest.RosterNode(1)
		moved.Addresses = []netip.Addr{netip.MustParseAddr("198.51.100.44")}
		after, err := candmap.NewRoster([]candmap.RosterNode{moved, candmaptest.RosterNode(2)}, nil)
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
