package rpc

import (
	"rolekey/candmap"
	"rolekey/cluster"
)

// MapDelta encodes a new map as its difference from a map that the receiver already has. The signatures
// cover the complete new map, so the receiver refuses the result of a wrong delta.
type MapDelta struct {
	// Base is the hash of the payload to which the difference applies.
	Base cluster.Digest `json:"base"`

	// Envelope has the difference in place of the map's payload.
	Envelope candmap.Envelope `json:"envelope"`
}

// MakeMapDelta encodes the map next as its difference from the map base.
func MakeMapDelta(base, next candmap.Envelope) *MapDelta {
	next.Payload = MakeDelta(base.Payload, next.Payload)
	return &MapDelta{Base: base.Hash(), Envelope: next}
}

// errNoBase is the refusal of a map delta that this node cannot use. The sender then delivers the whole
// map.
var errNoBase = cluster.Errorf(cluster.CodeNotFound, "this node cannot use the delta of a map")

// ExpandDelta reconstructs the whole map from d.Delta and appends the map to d.Maps. It does nothing if
// d.Delta is nil. findMap looks up the base map by hash.
//
// A delta from a caller below TierMember is refused. Such a caller may not read maps, but could use the
// replies to its deltas to guess a map byte by byte.
func (d *MapDelivery) ExpandDelta(caller Tier, findMap func(cluster.Digest) (candmap.Envelope, bool)) error {
	if d.Delta == nil {
		return nil
	}

	if caller < TierMember {
		return errNoBase
	}
	base, ok := findMap(d.Delta.Base)
	if !ok {
		return errNoBase
	}

	env := d.Delta.Envelope
	var err error
	if env.Payload, err = ApplyDelta(base.Payload, env.Payload, candmap.MaxMapPayload); err != nil {
		return cluster.Errorf(cluster.CodeBadFormat, "body: %v", err)
	}

	d.Maps = append(d.Maps, env)
	d.Delta = nil
	return nil
}
