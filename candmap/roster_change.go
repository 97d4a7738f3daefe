package candmap

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"

	"rolekey/cluster"
)

// RosterChangeType is the type of a document that describes how one roster differs from another. Like
// the other roster documents it is not signed, because the signed map contains the hash of the roster
// that must result.
const RosterChangeType = "application/vnd.rolekey.roster-change.v1+json"

// rosterChangeType2 is the type of a roster delta that uses wireChange.Pins.
const rosterChangeType2 = "application/vnd.rolekey.roster-change.v2+json"

// wireChange is the JSON form of a delta between two rosters. Usually only one node has changed.
// Without a delta, that node's whole bucket would be sent, and in a large cluster a bucket has dozens
// of nodes.
type wireChange struct {
	Type     string           `json:"type"`
	From     cluster.Digest   `json:"from"`
	To       cluster.Digest   `json:"to"`
	Settings *Settings        `json:"settings"` // nil if the settings are unchanged
	Gone     []cluster.NodeID `json:"gone"`
	Nodes    []RosterNode     `json:"nodes"` // nodes that were added or changed
	Pins     []wirePins       `json:"pins,omitempty"`
}

// wirePins is the short form, in a roster delta, of a node that has changed only its pinned key hashes,
// as in a certificate renewal. It is a third of the size of a full RosterNode.
type wirePins struct {
	UUID     cluster.NodeID   `json:"uuid"`
	Server   []cluster.Digest `json:"server"`
	Identity []cluster.Digest `json:"identity"`
}

func (p wirePins) applyTo(n RosterNode) RosterNode {
	n.Server, n.Identity = p.Server, p.Identity
	return n
}

// ChangeTo returns a delta document that turns r into the given roster. It returns nil if r is nil, if
// the two rosters are equal, or if the given roster has no Settings. It also returns nil if the delta
// would exceed MaxBucket bytes, or would be at least as large as the changed roster documents.
func (r *Roster) ChangeTo(next *Roster) []byte {
	if r == nil || r.hash == next.hash || next.settings == nil {
		return nil
	}

	w := wireChange{Type: RosterChangeType, From: r.hash, To: next.hash, Gone: []cluster.NodeID{}, Nodes: []RosterNode{}}
	if !reflect.DeepEqual(r.settings, next.settings) {
		w.Settings = next.settings
	}

	lacking := len(next.index)
	for i, d := range next.buckets {
		if was := r.buckets[i]; was != d {
			lacking += len(next.docs[d])
			w.compare(r.parts[was], next.parts[d])
		}
	}

	for i := range w.Nodes {
		w.Nodes[i] = w.Nodes[i].convertForEncoding()
	}
	doc, err := marshalWithin(w, MaxBucket)
	if err != nil || len(doc) >= lacking {
		return nil
	}
	return doc
}

// compare adds the changes in one bucket to w. The parameters old and next are the bucket's nodes
// before and after the change.
func (w *wireChange) compare(old, next []RosterNode) {
	find := func(in []RosterNode, id cluster.NodeID) int {
		return slices.IndexFunc(in, func(n RosterNode) bool { return n.UUID == id })
	}

	for _, n := range next {
		switch i, pins := find(old, n.UUID), (wirePins{n.UUID, n.Server, n.Identity}); {
		case i < 0 || !sameNode(pins.applyTo(old[i]), n):
			w.Nodes = append(w.Nodes, n)
		case !sameNode(old[i], n):
			w.Type = rosterChangeType2
			w.Pins = append(w.Pins, pins)
		}
	}

	for _, n := range old {
		if find(next, n.UUID) < 0 {
			w.Gone = append(w.Gone, n.UUID)
		}
	}
}

// isChangeTo reports whether doc is a delta from r to the roster with the hash want. It checks only the
// beginning of doc.
func (r *Roster) isChangeTo(doc []byte, want cluster.Digest) bool {
	return r != nil && slices.ContainsFunc([]string{RosterChangeType, rosterChangeType2}, func(kind string) bool {
		head, _ := json.Marshal(wireChange{Type: kind, From: r.hash, To: want}) // cannot fail for strings and digests
		return bytes.HasPrefix(doc, head[:bytes.Index(head, []byte(`,"settings"`))])
	})
}

// applyChange applies the delta doc to r, and checks that the resulting roster has the hash want. doc
// must be a document for which isChangeTo is true.
func (r *Roster) applyChange(doc []byte, want cluster.Digest) (*Roster, error) {
	w, err := decodeCanonical(doc, MaxBucket, maxBucketItems, func(w *wireChange) ([]byte, error) { return json.Marshal(w) })
	if err != nil {
		return nil, wrapCode("read the change of the roster", err)
	}

	for _, p := range w.Pins {
		n := r.Node(p.UUID)
		if n == nil {
			return nil, newFormatError("the change of the roster has pins of an unknown node, %s", p.UUID)
		}
		w.Nodes = append(w.Nodes, p.applyTo(*n))
	}

	out := make(map[cluster.NodeID]bool, len(w.Gone)+len(w.Nodes))
	for _, id := range w.Gone {
		out[id] = true
	}
	for _, n := range w.Nodes {
		out[n.UUID] = true
	}
	kept := slices.DeleteFunc(slices.Clone(r.nodes), func(n RosterNode) bool { return out[n.UUID] })

	settings := r.settings
	if w.Settings != nil {
		settings = w.Settings
	}
	next, err := r.Next(append(kept, w.Nodes...), settings)
	if err == nil && next.hash != want {
		err = newFormatError("the change of the roster makes another one, %s instead of %s", next.hash.Short(), want.Short())
	}
	return next, err
}
