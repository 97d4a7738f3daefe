package access

import (
	"slices"
	"time"

	"rolekey/candmap/clocks"
	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/health"
	"rolekey/masterd/state"
)

// assessment is an Input with indexes over the revocation records. With the indexes, an up-to-date node
// can be examined without visiting every record. All indexes point to the same records, so records can
// be compared by pointer.
//
// An assessment is built for one computation, and is not safe for concurrent use.
type assessment struct {
	Input

	// The field keys holds the records of the currently revoked keys and certificates. The two maps
	// index these records by fingerprint. The first map has the revocations that apply to all nodes,
	// plus the extra records that addUnrecordedKeys creates. The second map has the revocations that
	// apply only to some nodes.
	keys          []*state.RevokedKey
	byFingerprint map[string]*state.RevokedKey
	partial       map[string][]*state.RevokedKey

	// A revocation that applies only to some nodes stores these nodes as a bit set. This field gives
	// each node's index in such sets.
	places       state.NodePlaces
	narrowedKeys []*narrowedKey // keys that are still valid, but with stricter limits than before

	// The next two fields hold the points at which revocations took effect. The first has the sorted
	// versions of the maps that revoked or restricted a key. The second has the expiry dates (--until)
	// that have passed. roundDownCompletion rounds a node's progress down to these points.
	versions []cluster.Version
	ends     []time.Time

	stored            map[cluster.NodeID]state.CompletedRevocations // the revocations that each node has completed, as saved in the state
	defaultCompletion state.CompletedRevocations                    // applies to nodes without an entry in the map above
	dismissed         map[string]bool                               // IDs of the dismissed entries and causes

	// Caches, which are filled on demand.
	uncovered     map[position][]*state.RevokedKey // cache of listUncovered
	standings     map[string]standing              // cache of getStandings
	successors    map[cluster.NodeID]*state.Node   // cache of findSuccessor
	rootKeySearch *rootKeySearch                   // cache of getRootKeySearch
	fullKeySearch *rootKeySearch                   // cache of getFullKeySearch
	recentMaps    *health.RecentMaps

	sourceDismissals sourceDismissals // cache of getSourceDismissals
}

// position holds the Version and Time of a state.CompletedRevocations, without its Except list, for use
// as a map key.
type position struct {
	version cluster.Version
	time    time.Time
}

func newAssessment(in Input) *assessment {
	records := len(in.Revocations.Keys) + len(in.Revocations.Partial)
	a := &assessment{
		Input:         in,
		keys:          make([]*state.RevokedKey, 0, records),
		versions:      make([]cluster.Version, 0, records),
		byFingerprint: make(map[string]*state.RevokedKey, len(in.Revocations.Keys)),
		partial:       map[string][]*state.RevokedKey{},
		places:        in.Revocations.Nodes.IndexPlaces(),
		stored:        map[cluster.NodeID]state.CompletedRevocations{},
		uncovered:     map[position][]*state.RevokedKey{},
		dismissed:     in.indexDismissed(),
		recentMaps:    health.NewRecentMaps(in.State, in.Now),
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
			a.defaultCompletion = g.CompletedRevocations
		}
		for _, id := range g.Nodes {
			a.stored[id] = g.CompletedRevocations
		}
	}
	return a
}

func (a *assessment) addKey(k *state.RevokedKey) {
	a.keys = append(a.keys, k)
	a.versions = append(a.versions, k.Version)
	if !k.ScheduledExpiry.IsZero() {
		a.ends = append(a.ends, k.ScheduledExpiry)
	}
}

// findKeyOn returns the revocation record that requires node to refuse the key with this fingerprint,
// or nil if there is none. A key that was removed altogether must not work anywhere, so its record also
// applies to nodes that never authorized it.
func (a *assessment) findKeyOn(node cluster.NodeID, fingerprint string) *state.RevokedKey {
	if k := a.findPartialOn(node, fingerprint); k != nil {
		return k
	}
	return a.byFingerprint[fingerprint]
}

// findPartialOn returns the record that revoked the key with this fingerprint on node while other nodes
// kept the key. It returns nil if there is no such record.
func (a *assessment) findPartialOn(node cluster.NodeID, fingerprint string) *state.RevokedKey {
	for _, k := range a.partial[fingerprint] {
		if a.hadKey(node, k) {
			return k
		}
	}
	return nil
}

// hadKey reports whether the revoked key k was authorized on node. This is always true unless the
// record is limited to some nodes.
func (a *assessment) hadKey(node cluster.NodeID, k *state.RevokedKey) bool {
	return !k.Scoped || k.Has(a.places.Find(node))
}

// selectKeysOf returns those of the revoked keys that were authorized on node. The result may be the
// slice keys itself, rather than a copy.
func (a *assessment) selectKeysOf(node cluster.NodeID, keys []*state.RevokedKey) []*state.RevokedKey {
	if len(a.places) == 0 {
		return keys
	}
	place := a.places.Find(node)
	return slices.DeleteFunc(slices.Clone(keys), func(k *state.RevokedKey) bool { return !k.Has(place) })
}

// listUncovered returns the revocations that the given node has yet to complete. c records the
// revocations that are already complete there. A revoked key is included only if it was authorized on
// the node, or was found to work there.
func (a *assessment) listUncovered(node cluster.NodeID, c state.CompletedRevocations) []*state.RevokedKey {
	at := position{c.Version, c.Time}
	whole := state.CompletedRevocations{Version: c.Version, Time: c.Time} // c without its exceptions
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

// findLaterTime returns the current time on the master's clock, or on the clocks of most nodes if these
// are ahead. It is used to decide whether a person's --until has passed, so that a slow clock on the
// master cannot hide a revocation.
func (in Input) findLaterTime() time.Time { return in.Now.Add(in.Clocks.Lead) }

// hasPassed reports whether the given expiry time has passed, allowing for the cluster-wide clock
// margin. For an expiry on one particular node, use hasPassedOn. A zero time never passes.
func (a *assessment) hasPassed(end time.Time) bool {
	return clocks.Margin{Lag: a.Clocks.Common.Lag}.HasPassed(end, a.Now)
}

// hasPassedOn reports whether expiry has passed on node, allowing for the skew of that node's clock. A
// zero time never passes.
func (a *assessment) hasPassedOn(node cluster.NodeID, expiry time.Time) bool {
	return a.Clocks.FindMargin(node).HasPassed(expiry, a.Now)
}

// isRemoved reports whether h is a person who has been removed entirely, as opposed to having lost only
// some access.
func (a *assessment) isRemoved(h remaining.Holder) bool {
	return h.Kind == remaining.Person && a.State.Admin(h.Name) == nil && a.State.RAPI.AdminNamed(h.Name) == nil
}
