package leader

import (
	"strings"
	"testing"

	"rolekey/cluster"
	"rolekey/rpc"
)

// TestG4RosterDelaysNoRevocation: in a large cluster the documents of a change make hundreds of
// megabytes for all nodes. The map, which revokes a role, goes first and alone.
func TestG4RosterDelaysNoRevocation(t *testing.T) {
	ids := nodeIDs(4)
	world := newNodeds()
	world.up(ids...)
	env, at := theMap()
	doc := make([]byte, heavyDocs/3)
	for _, id := range ids {
		world.nodes[id].answer = func(d rpc.MapDelivery) (rpc.MapAck, error) {
			ack := rpc.MapAck{Enforced: true, Version: at}
			if len(d.Docs) == 0 {
				ack.Missing = []cluster.Digest{cluster.DigestOf(doc)}
			}
			return ack, nil
		}
	}
	p := fakePusher(world)
	p.docs = func([]cluster.Digest) [][]byte { return [][]byte{doc} }
	o := p.deliverToAll(t.Context(), delivery{nodes: ids, env: env, at: at, docs: [][]byte{doc}}, nil)
	if len(o.effective) != len(ids) {
		t.Errorf("effective on %v", o.effective)
	}
	for _, id := range ids {
		got := world.nodes[id].got
		if len(got) != 2 || len(got[0].Docs) > 0 || len(got[1].Maps) > 0 || len(got[1].Docs) != 1 {
			t.Errorf("%s got %d deliveries; want the map, then the document", id, len(got))
		}
	}
	few := delivery{nodes: ids[:2], env: env, docs: [][]byte{doc}}
	if m := few.buildMessage(); len(m.Docs) != 1 || len(m.Maps) != 1 {
		t.Errorf("two nodes get %d maps and %d documents at once, want one each", len(m.Maps), len(m.Docs))
	}
}

// TestG4LargeClustersGetTheChange: a node that has the roster before needs only what changed.
func TestG4LargeClustersGetTheChange(t *testing.T) {
	doc, change := make([]byte, heavyDocs/3), make([]byte, 1000)
	for nodes, want := range map[int][]byte{2: doc, 4: change, 10_000: nil} {
		m := delivery{nodes: make([]cluster.NodeID, nodes), docs: [][]byte{doc}, change: change}.buildMessage()
		if len(m.Docs) != len(m.Docs[:min(1, len(want))]) || want != nil && &m.Docs[0][0] != &want[0] {
			t.Errorf("%d nodes get %d documents", nodes, len(m.Docs))
		}
	}
}

// TestMissedRosterIsCompletedByItsChange: a node that missed a delivery has the roster before,
// as a rule. Only one with another roster gets whole documents.
func TestMissedRosterIsCompletedByItsChange(t *testing.T) {
	ids := nodeIDs(2)
	world := newNodeds()
	world.up(ids...)
	env, at := theMap()
	index, change, lacks := []byte("index"), []byte("change"), []cluster.Digest{cluster.DigestOf([]byte("index"))}
	for i, id := range ids {
		world.nodes[id].answer = func(d rpc.MapDelivery) (rpc.MapAck, error) {
			if len(d.Docs) == 0 || i == 1 && string(d.Docs[0]) == "change" {
				return rpc.MapAck{Enforced: true, Version: at, Missing: lacks}, nil
			}
			return rpc.MapAck{Enforced: true, Version: at}, nil
		}
	}
	p := fakePusher(world)
	p.docs = func([]cluster.Digest) [][]byte { return [][]byte{index} }
	p.noteRosterChange(lacks[0], change)
	p.noteRosterChange(cluster.Digest{}, nil) // another publication of the same roster
	p.deliverToAll(t.Context(), delivery{nodes: ids, env: env, at: at}, nil)
	for i, want := range []string{"change", "change index"} {
		var got []string
		for _, d := range world.nodes[ids[i]].got[1:] {
			got = append(got, string(d.Docs[0]))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("node %d got %q, want %q", i+1, got, want)
		}
	}
}
