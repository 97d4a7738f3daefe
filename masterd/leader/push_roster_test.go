package leader

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"rolekey/candmap"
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
	doc := make([]byte, maxBroadcastBytes/3)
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
	doc, change := make([]byte, maxBroadcastBytes/3), make([]byte, 1000)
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

// TestPushCompletesTheRoster: a node that says that it lacks documents gets them at
// once, the index first, which names the others; and no maps with them.
func TestPushCompletesTheRoster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ids := nodeIDs(1)
		index, bucket := []byte("index"), []byte("bucket")
		known := map[cluster.Digest][]byte{cluster.DigestOf(index): index, cluster.DigestOf(bucket): bucket}
		env, at := theMap()
		for name, c := range map[string]struct {
			lacks []cluster.Digest // then nothing
			calls int
		}{
			"nothing":         {nil, 1},
			"index, a bucket": {[]cluster.Digest{cluster.DigestOf(index), cluster.DigestOf(bucket)}, 3},
			"of an older one": {[]cluster.Digest{cluster.DigestOf([]byte("other"))}, 1},
		} {
			world := newNodeds()
			world.up(ids...)
			calls := 0
			world.nodes[ids[0]].answer = func(d rpc.MapDelivery) (rpc.MapAck, error) {
				if calls > 0 && (len(d.Maps) > 0 || len(d.Docs) != 1 || cluster.DigestOf(d.Docs[0]) != c.lacks[calls-1]) {
					t.Errorf("%s: call %d brings %d maps and %d documents", name, calls, len(d.Maps), len(d.Docs))
				}
				ack := rpc.MapAck{Enforced: true, Version: at}
				if calls < len(c.lacks) {
					ack.Missing = c.lacks[calls : calls+1]
				}
				calls++
				return ack, nil
			}
			p := fakePusher(world)
			p.docs = func(missing []cluster.Digest) (docs [][]byte) {
				for _, d := range missing {
					if doc := known[d]; doc != nil {
						docs = append(docs, doc)
					}
				}
				return docs
			}
			o := p.deliverToAll(t.Context(), delivery{nodes: ids, env: env, at: at}, nil)
			if calls != c.calls || len(o.effective) != 1 {
				t.Errorf("%s: %d calls, effective on %v", name, calls, o.effective)
			}
		}
	})
}
