package candmap_test

import (
	"bytes"
	"slices"
	"testing"

	"rolekey/candmap"
	ct "rolekey/candmap/candmaptest"
	"rolekey/cluster"
)

// newRoster makes a roster of format 2, as all clusters have.
func newRoster(t *testing.T, name cluster.Name, nodes []candmap.RosterNode) *candmap.Roster {
	t.Helper()
	r, err := ct.BuildRoster(nodes, &candmap.Settings{Name: name})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// TestRosterChange: whoever has a roster makes the next one from a document that holds only
// what changed. Another roster, or another document, leads nowhere.
func TestRosterChange(t *testing.T) {
	old := newRoster(t, "a.example", ct.Roster(ints(300)...).Nodes())
	nodes := slices.Clone(old.Nodes())
	nodes[17].Flags.Drained = true
	nodes[18] = ct.RosterNode(301)
	renamed, same := newRoster(t, "b.example", nodes), newRoster(t, "a.example", nodes)
	none := func(cluster.Digest) []byte { return nil }
	for _, next := range []*candmap.Roster{renamed, same, old} {
		change := old.ChangeTo(next)
		if next == old {
			if change != nil {
				t.Error("a roster differs from itself")
			}
			continue
		}
		if len(change) == 0 || len(change) > 2000 {
			t.Fatalf("the change of 2 of 300 nodes has %d bytes", len(change))
		}
		got, err := candmap.NextRoster(old, next.Hash(), change, none)
		if err != nil || got.Hash() != next.Hash() || !bytes.Equal(got.Index(), next.Index()) {
			t.Errorf("made another roster: %v", err)
		}
		for what, change := range map[string][]byte{
			"another node":  bytes.Replace(change, []byte("node301"), []byte("node302"), 1),
			"not canonical": bytes.Replace(change, []byte(":"), []byte(": "), 1),
			"cut off":       change[:len(change)/2],
			"nothing":       nil,
		} {
			if r, err := candmap.NextRoster(old, next.Hash(), change, none); err == nil {
				t.Errorf("%s: made %s", what, r.Hash())
			}
		}
	}
	if fresh := newRoster(t, "a.example", ct.Roster(301, 302).Nodes()); old.ChangeTo(fresh) != nil || (*candmap.Roster)(nil).ChangeTo(old) != nil {
		t.Error("a change is larger than the documents that it replaces")
	}
}

// TestRosterChangeOfPins: a renewal sends the pins of a node without its other fields, unless these
// differ, too. Pins that do not make the roster of the map lead nowhere.
func TestRosterChangeOfPins(t *testing.T) {
	old := newRoster(t, "a.example", ct.Roster(ints(300)...).Nodes())
	nodes := slices.Clone(old.Nodes())
	for i := range 20 {
		nodes[i].Server = append(slices.Clone(nodes[i].Server), cluster.DigestOf([]byte{'s', byte(i)}))
		nodes[i].Identity = []cluster.Digest{cluster.DigestOf([]byte{'i', byte(i)})}
	}
	nodes[3].Flags.Drained = true
	next := newRoster(t, "a.example", nodes)
	change := old.ChangeTo(next)
	if !bytes.Contains(change, []byte("roster-change.v2")) || bytes.Count(change, []byte(`"name"`)) != 1 {
		t.Fatalf("want format 2 with one whole node: %s", change)
	}
	m := ct.Map(1, 2, 3)
	m.Roster = old.Hash()
	k, err := candmap.NewKeeper(candmap.KeeperConfig{Store: new(ct.Store), Clocks: ct.NewClock().Now})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := ct.Install(t.Context(), k, ct.Seal(m, 1, 2), ct.Docs(old)); err != nil {
		t.Fatal(err)
	}
	m = ct.Next(m)
	m.Roster = next.Hash()
	maps := []candmap.Envelope{ct.Seal(m, 1, 2)}
	for what, wrong := range map[string][]byte{
		"another pin":     bytes.Replace(change, []byte(nodes[0].Identity[0].String()), []byte(cluster.DigestOf(nil).String()), 1),
		"an unknown node": bytes.Replace(change, []byte(nodes[0].UUID.String()), []byte(ct.RosterNode(301).UUID.String()), 1),
		"a later format":  bytes.Replace(change, []byte(".v2+"), []byte(".v3+"), 1),
	} {
		if ack, err := k.Deliver(t.Context(), maps, [][]byte{wrong}); err != nil || !slices.Equal(ack.Missing, []cluster.Digest{next.Hash()}) {
			t.Errorf("%s: missing %v: %v", what, ack.Missing, err)
		}
	}
	if _, err := k.Deliver(t.Context(), maps, [][]byte{change}); err != nil || !k.View().Complete() {
		t.Errorf("the roster is not complete: %v", err)
	}
}

// TestDeliverRosterChange: a node takes the change with the map. One that has another roster
// ignores it and says which documents it lacks.
func TestDeliverRosterChange(t *testing.T) {
	nodes := ct.Roster(ints(100)...).Nodes()
	first := newRoster(t, "a.example", nodes)
	nodes = slices.Clone(nodes)
	nodes[5].Flags.Drained = true
	second := newRoster(t, "a.example", nodes)
	for _, has := range []bool{true, false} {
		m := ct.Map(1, 2, 3)
		m.Roster = first.Hash()
		k, err := candmap.NewKeeper(candmap.KeeperConfig{Store: new(ct.Store), Clocks: ct.NewClock().Now})
		if err != nil {
			t.Fatal(err)
		}
		docs := ct.Docs(first)
		if !has {
			docs = nil
		}
		if _, err := ct.Install(t.Context(), k, ct.Seal(m, 1, 2), docs); err != nil {
			t.Fatal(err)
		}
		next := ct.Next(m)
		next.Roster = second.Hash()
		ack, err := k.Deliver(t.Context(), []candmap.Envelope{ct.Seal(next, 1, 2)}, [][]byte{first.ChangeTo(second)})
		if err != nil || (len(ack.Missing) == 0) != has || k.View().Complete() != has {
			t.Errorf("has the roster before: %t; missing %v: %v", has, ack.Missing, err)
		}
	}
}
