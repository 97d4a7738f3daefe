package candmap

import (
	"net/netip"
	"slices"
	"time"

	"rolekey/cluster"
)

// wirePerson is Person in the form that is encoded.
type wirePerson struct {
	Name  string         `json:"name"`
	Until *stamp         `json:"until"`
	SSH   []wireKey      `json:"ssh"`
	From  []netip.Prefix `json:"from"`
}

// wireKey is a person's key with its options.
type wireKey struct {
	cluster.SSHKey
	cluster.KeyOptions
}

type wireScopedPerson struct {
	wirePerson
	Scope int `json:"scope"`
}

func encodePerson(p Person) wirePerson {
	w := wirePerson{Name: p.Name, SSH: []wireKey{}, From: notNil(p.From)}
	for _, k := range p.SSH {
		w.SSH = append(w.SSH, wireKey{k, p.Options.Find(k)})
	}
	if !p.Until.IsZero() {
		w.Until = new(stamp(p.Until))
	}
	return w
}

func decodePerson(w wirePerson) Person {
	p := Person{Name: w.Name, From: w.From}
	for _, k := range w.SSH {
		p.SSH = append(p.SSH, k.SSHKey)
		p.Options = p.Options.With(k.SSHKey, k.KeyOptions)
	}
	if w.Until != nil {
		p.Until = time.Time(*w.Until)
	}
	return p
}

func encodeScopedPerson(p ScopedPerson) wireScopedPerson {
	return wireScopedPerson{encodePerson(p.Person), p.Scope}
}

func decodeScopedPerson(w wireScopedPerson) ScopedPerson {
	return ScopedPerson{decodePerson(w.wirePerson), w.Scope}
}

// convertList converts each element. The result is nil only if the list is.
func convertList[A, B any](list []A, convert func(A) B) []B {
	if list == nil {
		return nil
	}
	out := make([]B, len(list))
	for i, v := range list {
		out[i] = convert(v)
	}
	return out
}

// joinNodeIDs packs UUIDs, which takes little more than half the room of a JSON list.
func joinNodeIDs(ids []cluster.NodeID) (packed []byte) {
	for _, id := range ids {
		packed = append(packed, id[:]...)
	}
	return packed
}

// splitNodeIDs drops an incomplete UUID, so that the map fails the test for its canonical form.
func splitNodeIDs(packed []byte) (ids []cluster.NodeID) {
	for c := range slices.Chunk(packed, len(cluster.NodeID{})) {
		if len(c) == len(cluster.NodeID{}) {
			ids = append(ids, cluster.NodeID(c))
		}
	}
	return ids
}
