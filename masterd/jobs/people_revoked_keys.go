package jobs

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// revokedKeys holds a person's revoked SSH keys. A key is revoked either on all nodes, or only on the
// nodes that have left the person's scope.
type revokedKeys struct {
	all     []string           // sorted fingerprints of the keys in the next two fields
	removed []state.RevokedKey // keys that are revoked on all nodes
	partial []state.RevokedKey
	places  state.NodePlaces
}

// listRevokedKeys returns the named person's revoked SSH keys. It combines the keys that s records as
// revoked with the given fingerprints. These fingerprints identify the keys that the current operation
// revokes.
func listRevokedKeys(s *state.State, name string, lost []string, now time.Time) revokedKeys {
	r := s.ListRevocations()
	keys := revokedKeys{removed: r.FindPersonKeys(name, now), places: r.Nodes.IndexPlaces()}
	keys.partial = slices.DeleteFunc(slices.Clone(r.Partial), func(k state.RevokedKey) bool { return k.Holder != makePersonHolder(name) })
	for _, key := range lost {
		if !slices.ContainsFunc(keys.removed, func(k state.RevokedKey) bool { return k.Fingerprint == key }) {
			keys.removed = append(keys.removed, state.RevokedKey{Fingerprint: key})
		}
	}
	keys.all = listFingerprints(slices.Concat(keys.removed, keys.partial))
	return keys
}

// listOn returns the sorted fingerprints of the keys that a node must refuse.
func (r revokedKeys) listOn(node cluster.NodeID) []string {
	place := r.places.Find(node)
	left := slices.DeleteFunc(slices.Clone(r.partial), func(k state.RevokedKey) bool { return !k.Has(place) })
	return listFingerprints(append(left, r.removed...))
}

// wereOn reports whether an earlier map authorized any of the revoked keys on the given node.
func (r revokedKeys) wereOn(node cluster.NodeID) bool {
	place := r.places.Find(node)
	return slices.ContainsFunc(slices.Concat(r.removed, r.partial), func(k state.RevokedKey) bool { return k.Has(place) })
}

func listFingerprints(keys []state.RevokedKey) (list []string) {
	for _, k := range keys {
		list = append(list, k.Fingerprint)
	}
	slices.Sort(list)
	return slices.Compact(list)
}
