package leader

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/internal/finding/fault"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// TestOnlyThoseWhoLackTheMapAreAsked: who confirmed it counts, also when it does not
// answer any more, and where all have, nobody is asked.
func TestOnlyThoseWhoLackTheMapAreAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ids := nodeIDs(5)
		world := newNodeds()
		world.up(ids[:4]...)
		env, at := theMap()
		p := fakePusher(world)
		d := delivery{nodes: ids, env: env, at: at}
		p.contacts.noteAnswer(ids[0], rpc.MapAck{Enforced: true, Version: at}, time.Now(), 0)
		p.contacts.noteFailure(ids[0], errors.New("gone since"), time.Now())
		p.contacts.noteAnswer(ids[1], rpc.MapAck{Version: at, Faults: fault.MakeList(fault.NotApplied, "no space left on device")}, time.Now(), 0)
		for _, n := range ids[3:] { // given up; the first of them is back
			p.contacts.noteFailure(n, errors.New("silence"), time.Now())
			p.contacts.noteFailure(n, errors.New("silence"), time.Now())
		}
		began := time.Now()
		o := p.deliverToUnconfirmed(t.Context(), d)
		if took := time.Since(began); took != givenUpTimeout {
			t.Errorf("it took %s, want %s", took, givenUpTimeout)
		}
		slices.SortFunc(o.effective, state.CompareID)
		if !slices.Equal(o.effective, ids[:4]) || !slices.Equal(o.missed, ids[4:]) {
			t.Errorf("effective on %v, missed %v", o.effective, o.missed)
		}
		asked := len(world.nodes[ids[1]].got)
		d.nodes = ids[:4]
		if o := p.deliverToUnconfirmed(t.Context(), d); len(o.effective) != 4 || len(world.nodes[ids[1]].got) != asked || len(world.nodes[ids[0]].got) > 0 {
			t.Errorf("nodes that follow the map were asked again, or not counted: %v", o.effective)
		}
		d.at = cluster.Version{Epoch: 1, Version: 99}
		if o := p.deliverToUnconfirmed(t.Context(), d); len(o.effective) > 0 {
			t.Errorf("an older map counts: %v", o.effective)
		}
		p.drainDeliveries()
	})
}

// TestG4LargeRosterHoldsUpNoRevocation: if map and roster do not fit into one
// delivery, the map goes first, and the roster in parts.
func TestG4LargeRosterHoldsUpNoRevocation(t *testing.T) {
	docs := map[cluster.Digest][]byte{}
	var lacks []cluster.Digest
	for i := range 9 {
		d := cluster.DigestOf([]byte{byte(i)})
		docs[d], lacks = make([]byte, 1<<20), append(lacks, d)
	}
	env, at := theMap()
	id, world := nodeIDs(1)[0], newNodeds()
	world.up(id)
	mapped, sizes := false, []int{}
	world.nodes[id].answer = func(d rpc.MapDelivery) (rpc.MapAck, error) {
		sizes = append(sizes, len(d.Docs))
		if len(d.Docs) > 5 {
			return rpc.MapAck{}, cluster.Errorf(cluster.CodeTooLarge, "the body is too large")
		}
		mapped = mapped || len(d.Maps) > 0
		lacks = lacks[len(d.Docs):]
		return rpc.MapAck{Enforced: true, Version: at, Missing: slices.Clone(lacks)}, nil
	}
	p := fakePusher(world)
	p.docs = func(missing []cluster.Digest) (out [][]byte) {
		for _, d := range missing {
			out = append(out, docs[d])
		}
		return out
	}
	ack, err := p.deliverToNode(t.Context(), id, rpc.MapDelivery{Maps: []candmap.Envelope{env}, Docs: p.docs(lacks)})
	if err != nil || !mapped || len(ack.Missing) > 0 || !slices.Equal(sizes, []int{9, 0, 4, 4, 1}) {
		t.Errorf("%v; documents in each delivery: %v", err, sizes)
	}
}
