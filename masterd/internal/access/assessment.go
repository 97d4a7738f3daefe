package access

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/clocks"
	"rolekey/internal/remaining"
	"rolekey/masterd/state"
)

// assessment is an Input with indexes, so that the work for a node that has completed all
// revocations does not grow with their number. It serves one call, and is not safe for concurrent
// use. The indexes point to the same records, so records are compared by pointer.
type assessment struct {
	Input

	// keys has the records of the keys and certificates that are revoked at present. byFingerprint
	// indexes those that no node may accept, and partial those that only some nodes have lost.
	// byFingerprint also has the records of addUnrecordedKeys, which are not in keys.
	keys          []*state.RevokedKey
	byFingerprint map[string]*state.RevokedKey
	partial       map[string][]*state.RevokedKey

	places       state.NodePlaces // each node's index in the node sets of scoped records
	narrowedKeys []*narrowedKey   // the keys that are still valid, but for fewer logins

	// versions and ends are the points at which something was revoked or narrowed: the maps,
	// sorted, and the --until dates that have passed. A clearance advances only to such a point.
	versions []cluster.Version
	ends     []time.Time

	stored           map[cluster.NodeID]state.Clearance // from the state
	defaultClearance state.Clearance                    // of the nodes that are not in stored
	dismissed        map[string]bool                    // IDs of entries and of causes

	// Caches, which are filled on demand.
	uncovered     map[position][]*state.RevokedKey // see listUncovered
	successors    map[cluster.NodeID]*state.Node   // see findSuccessor
	rootKeySearch *rootKeySearch                   // see getRootKeySearch
	fullKeySearch *rootKeySearch                   // see getFullKeySearch
}

// position is a Clearance without its exceptions.
type position struct {
	version cluster.Version
	time    time.Time
}

func newAssessment(in Input) *assessment {
	a := &assessment{
		Input:         in,
		byFingerprint: map[string]*state.RevokedKey{},
		partial:       map[string][]*state.RevokedKey{},
		places:        in.Revocations.Nodes.IndexPlaces(),
		stored:        map[cluster.NodeID]state.Clearance{},
		uncovered:     map[position][]*state.RevokedKey{},
		dismissed:     in.indexDismissed(),
	}

	for i := range in.Revocations.Keys {
		if k := &in.Revocations.Keys[i]; k.IsRevoked(in.findLaterTime()) {
			a.byFingerprint[k.Fingerprint] = k
			a.addKey(k)
		}
	}

	for i := range in.Revocations.Partial {
		k := &in.Revocations.Partial[i]
		a.partial[k.Fingerprint] = append(a.partial[k.Fingerprint], k)
		a.addKey(k)
	}

	a.addUnrecordedKeys()
	a.addNarrowedKeys()
	slices.SortFunc(a.versions, cluster.Version.Compare)

	for _, g := range in.Revocations.Cleared {
		if len(g.Nodes) == 0 {
			a.defaultClearance = g.Clearance
		}
		for _, id := range g.Nodes {
			a.stored[id] = g.Clearance
		}
	}
	return a
}

func (a *assessment) addKey(k *state.RevokedKey) {
	a.keys = append(a.keys, k)
	a.versions = append(a.versions, k.Version)
	if !k.Ends.IsZero() {
		a.ends = append(a.ends, k.Ends)
	}
}

// findKeyOn returns the record by which a node must refuse a key, or nil. A removed key must not
// work on any node, so its record also applies to nodes that never had it.
func (a *assessment) findKeyOn(node cluster.NodeID, fingerprint string) *state.RevokedKey {
	if k := a.findPartialOn(node, fingerprint); k != nil {
		return k
	}
	return a.byFingerprint[fingerprint]
}

// findPartialOn returns the record by which a node has lost a key that others kept, or nil.
func (a *assessment) findPartialOn(node cluster.NodeID, fingerprint string) *state.RevokedKey {
	for _, k := range a.partial[fingerprint] {
		if a.hadKey(node, k) {
			return k
		}
	}
	return nil
}

// hadKey reports whether a map gave a node the key that a record takes away.
func (a *assessment) hadKey(node cluster.NodeID, k *state.RevokedKey) bool {
	return !k.Scoped || k.Has(a.places.Find(node))
}

// selectKeysOf returns the records of the keys that a node had. It may return the list itself.
func (a *assessment) selectKeysOf(node cluster.NodeID, keys []*state.RevokedKey) []*state.RevokedKey {
	if len(a.places) == 0 {
		return keys
	}
	place := a.places.Find(node)
	return slices.DeleteFunc(slices.Clone(keys), func(k *state.RevokedKey) bool { return !k.Has(place) })
}

// listUncovered returns the revoked keys that a node had, or was found to accept, and that its
// clearance does not cover.
func (a *assessment) listUncovered(node cluster.NodeID, c state.Clearance) []*state.RevokedKey {
	at := position{c.Version, c.Time}
	whole := state.Clearance{Version: c.Version, Time: c.Time} // c without its exceptions
	keys, ok := a.uncovered[at]
	if !ok {
		keys = slices.Clip(slices.DeleteFunc(slices.Clone(a.keys), whole.Covers))
		a.uncovered[at] = keys
	}
	keys = a.selectKeysOf(node, keys)
	for _, fingerprint := range c.Except {
		k := a.findKeyOn(node, fingerprint)
		isOnlyExcepted := k != nil && whole.Covers(k)
		if isOnlyExcepted {
			keys = append(keys, k)
		}
	}
	return keys
}

func isPersonalSSHKey(k *state.RevokedKey) bool {
	return k.Holder.Kind == remaining.Person && k.Credential == remaining.SSHKey
}

// findLaterTime returns the master's time, or that of most nodes if they are ahead. It decides
// whether a person's --until has passed, so that a slow clock on the master hides no revocation.
func (in Input) findLaterTime() time.Time { return in.Now.Add(in.Clocks.Lead) }

// hasPassed reports whether a date that no single node enforces is over. Zero means never.
func (a *assessment) hasPassed(end time.Time) bool {
	return clocks.Margin{Lag: a.Clocks.Common.Lag}.HasPassed(end, a.Now)
}

// hasPassedOn reports whether an expiry is over on a node. Zero means never.
func (a *assessment) hasPassedOn(node cluster.NodeID, expiry time.Time) bool {
	return a.Clocks.FindMargin(node).HasPassed(expiry, a.Now)
}

// isRemoved reports whether the holder is a person who has no access at all.
func (a *assessment) isRemoved(h remaining.Holder) bool {
	return h.Kind == remaining.Person && a.State.Admin(h.Name) == nil && a.State.RAPI.AdminNamed(h.Name) == nil
}
