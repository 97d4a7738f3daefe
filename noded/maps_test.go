package noded

import (
	"testing"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/rpc"
)

// A node that was away asks the candidates by itself when it starts.
func TestPullAtStart(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	h := joined(t, w)
	third := joined(t, w)
	for _, n := range []*host{first, h} {
		w.mustPush(n.member().id.Node)
	}
	h.stop()
	w.promote(third, true)
	w.next(func(*candmap.Map) {})
	w.mustPush(first.member().id.Node)
	if err := w.call(first.member().id.Node, rpc.MethodBeaconPut, "", w.beacon(), nil); err != nil {
		t.Fatal(err)
	}
	h.allowCalls()
	h.up()
	m := h.member()
	await(t, m, "the newest map arrives", func() bool { v := m.keeper.View(); return v.At() == w.at() && v.Complete() && m.keeper.Fresh() })
}

// A beacon of a newer map leads to a pull.
func TestPullAfterBeacon(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	h := joined(t, w)
	w.mustPush(first.member().id.Node)
	w.next(func(*candmap.Map) { w.nodes[0].HostKeys = nil })
	w.mustPush(first.member().id.Node)
	h.allowCalls()
	m := h.member()
	if err := w.call(m.id.Node, rpc.MethodBeaconPut, "", w.beacon(), nil); err != nil {
		t.Fatal(err)
	}
	await(t, m, "the map of the beacon arrives", func() bool { v := m.keeper.View(); return v.At() == w.at() && v.Complete() })
}

// A node that becomes a candidate fills its chain: others may ask it.
func TestCandidateFillsChain(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	second := joined(t, w)
	w.promote(second, true)
	w.mustPush(first.member().id.Node)
	w.mustPush(second.member().id.Node)
	late := joined(t, w) // its string pins the first map
	w.mustPush(first.member().id.Node)
	w.promote(late, false)
	w.mustPush(first.member().id.Node)
	late.allowCalls()
	w.mustPush(late.member().id.Node)
	m := late.member()
	await(t, m, "the chain is complete", func() bool { return len(m.keeper.Chain()) == len(first.member().keeper.Chain()) })
}

// TestFreshAfterARestart: a node that starts anew is fresh at once, although no
// beacon follows the newest map for a third of a lease.
func TestFreshAfterARestart(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	h := joined(t, w)
	w.next(func(*candmap.Map) {})
	for _, n := range []*host{first, h} {
		w.mustPush(n.member().id.Node)
	}
	h.stop()
	h.allowCalls()
	h.up()
	await(t, h.member(), "the node is fresh", h.member().keeper.Fresh)
}

// TestCandidatePullsItsDemotion: a candidate that could not fill its chain asks again, and so
// learns of its demotion from another node.
func TestCandidatePullsItsDemotion(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	second := joined(t, w)
	w.promote(second, false)
	id := second.member().id.Node
	w.mustPush(id)
	w.demote(id)
	w.mustPush(first.member().id.Node)
	if second.at() == w.at() {
		t.Fatal("an isolated node has learned of a map")
	}
	second.allowCalls()
	second.poll("masterd loses its certificate", func() bool { _, err := second.masterd.certificate(); return err != nil })
}

func TestOldMapsAreRefused(t *testing.T) {
	t.Parallel()
	w, first := founded(t)
	old := w.boot.Map
	w.next(func(*candmap.Map) {})
	id := first.member().id.Node
	w.mustPush(id)
	w.mustPush(id) // what is known is no error
	err := w.call(id, rpc.MethodMapPut, "", rpc.MapDelivery{Maps: []candmap.Envelope{old}}, nil)
	wantCode(t, "an older map", err, cluster.CodeMapOlder)
	b := w.beacon()
	for range 2 {
		var ack rpc.MapAck
		if err := w.call(id, rpc.MethodBeaconPut, "", b, &ack); err != nil || ack.Version != w.at() || !ack.Fresh {
			t.Errorf("beacon: %+v, %v", ack, err)
		}
	}
}
