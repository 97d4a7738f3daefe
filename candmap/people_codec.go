package candmap

import (
	"net/netip"
	"slices"
	"time"

	"rolekey/cluster"
)

// wirePerson is the JSON form of Person.
type wirePerson struct {
	Name  string         `json:"name"`
	Until *wireTime      `json:"until"`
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
		w.Until = new(wireTime(p.Until))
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

// convertList returns the result of applying convert to each element of list. The result is nil only if
// list is nil.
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

// joinNodeIDs concatenates the raw bytes of ids. In base64, the result takes little more than half the
// space of a JSON list of UUIDs.
func joinNodeIDs(ids []cluster.NodeID) (packed []byte) {
	for _, id := range ids {
		packed = append(packed, id[:]...)
	}
	return packed
}

// splitNodeIDs reverses joinNodeIDs. It drops an incomplete UUID at the end. The map then re-encodes to
// different bytes, and is rejected as not canonical.
func splitNodeIDs(packed []byte) (ids []cluster.NodeID) {
	for c := range slices.Chunk(packed, len(cluster.NodeID{})) {
		if len(c) == len(cluster.NodeID{}) {
			ids = append(ids, cluster.NodeID(c))
		}
	}
	return ids
}
