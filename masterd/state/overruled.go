package state

import (
	"net/netip"
	"slices"
	"strconv"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
)

// Overruled is a candidate map that was unknown when the cluster was recovered. The recovery continued
// from an older map, and so may have undone this map's revocations. The map's signatures have been
// verified, but the voters who made them may have been hostile.
type Overruled struct {
	Map    *candmap.Verified
	Roster *candmap.Roster // nil if the reporting node did not have the complete roster
}

// FindRecovery returns the map created by the recovery that ended the given epoch, which is the first
// map of the next epoch. It returns nil if there is none.
func (s *State) FindRecovery(epoch uint64) *candmap.Map {
	i := slices.IndexFunc(s.Chain, func(e ChainEntry) bool { return e.Version.Epoch == epoch+1 })
	if i < 0 {
		return nil
	}
	m, _ := candmap.DecodeMap(s.Chain[i].Payload) // cannot fail: the chain was validated when it was loaded
	return m
}

// findBasis returns the map from which a cluster recovery continued. The parameter first is the map
// that the recovery created.
//
// The chain may have dropped the wanted map. findBasis then returns false and a substitute: the last
// map of the old epoch that changed the signing keys. The substitute lists the same signing keys, so it
// can verify the same later maps.
func (s *State) findBasis(first *candmap.Map) (basis ChainEntry, exact bool) {
	for _, e := range s.Chain {
		if e.Hash == first.Previous {
			return e, true
		}
		if e.ChangesSigners && e.Version.Epoch == first.Epoch-1 {
			basis = e
		}
	}
	return basis, false
}

// VerifyOverruled verifies a node's claim to have a map that was unknown when the cluster was
// recovered. The parameters at and hash are the version and the hash of the claimed map. docs holds
// the parts of that map's roster.
//
// The signed maps in envs must form a chain that ends at the claimed map. The chain must start at the
// map from which the recovery continued. An earlier start would prove nothing, because former voters
// could sign such a chain.
func (s *State) VerifyOverruled(at cluster.Version, hash cluster.Digest, envs []candmap.Envelope, docs [][]byte) (*Overruled, error) {
	first := s.FindRecovery(at.Epoch)
	if first == nil {
		return nil, conflict("no recovery ended epoch %d", at.Epoch)
	}

	basis, exact := s.findBasis(first)
	m, err := candmap.FollowPayload(basis.Payload, envs)
	switch {
	case err != nil:
		return nil, err
	case m.Hash != hash || m.At() != at:
		return nil, cluster.Errorf(cluster.CodeBadSignature, "its signatures lead only to map %s", m.At())
	case !exact && m.Version < first.Version:
		return nil, cluster.Errorf(cluster.CodeMapOlder, "map %s is not newer than the recovery", m.At())
	}

	byHash := map[cluster.Digest][]byte{}
	for _, doc := range docs {
		byHash[cluster.DigestOf(doc)] = doc
	}
	roster, err := candmap.AssembleRoster(m.Roster, func(d cluster.Digest) []byte { return byHash[d] })
	if err != nil {
		return &Overruled{Map: m}, nil // even without its roster, the map proves who may log in
	}
	return &Overruled{m, roster}, nil
}

// Values of Returned.Exemption. They explain why access is not suspended although a recovery has undone
// its revocation.
const (
	exemptLastKey  = "no other SSH key is certain to work"
	exemptRegiven  = "root gave or changed it after the recovery"
	exemptLockKey  = "that would change the lock keys"
	exemptDecision = "only root decides on it"
	exemptNoRoster = "the roster of that map is missing, so that it is not proven"
	exemptNoRecord = "the recovery took place below feature level 7"
	exemptEarlier  = "there has been another recovery since"
)

// FindReturned finds the revocations that a cluster recovery has undone. o is a map that was unknown at
// the time of the recovery. The result lists the access that was revoked in o but restored by the
// recovery. The access of people comes first.
func (s *State) FindReturned(o *Overruled) (found []Returned) {
	c := newComparison(o, s.indexRecoveredNodes())
	restored, exemption := s.listComparable(o)
	for _, r := range restored {
		r.OtherSelectors = r.Kind == ReturnedScope && s.hadOtherSelectors(c, r.Name)
		if !c.findRevoked(&r) || s.needsNoDecision(&r) {
			continue
		}

		r.Map = o.Map.At()
		r.AccessHashes = nil
		r.Listed = r.Kind.Holder() == HolderPerson && findPerson(o.Map.Map, r.Name) != nil
		if r.Exemption == "" {
			r.Exemption = exemption
		}
		found = append(found, r)
	}

	return append(found, s.findLostMarks(o)...)
}

// listComparable returns the access that a cluster recovery restored, for comparison with o. The map o
// was unknown at the time of the recovery. If all of this access is exempt from suspension, the second
// result gives the reason.
//
// The state may have no record of the recovery. The first result is then all access that has stayed
// unchanged since the recovery.
func (s *State) listComparable(o *Overruled) (restored []Returned, exemption string) {
	first := s.FindRecovery(o.Map.Epoch)
	switch {
	case !s.HasRecoveryRecord():
		onNewMachine := s.isRestoredOnNewMachine(first)
		isLater := func(r Returned) bool {
			return s.findChanged(&r).After(first.Issued) || (onNewMachine && r.Node == first.Master)
		}
		return slices.DeleteFunc(s.listRestored(s.indexRecoveredNodes()), isLater), exemptNoRecord
	case first.Epoch != s.Recovered.Epoch:
		return slices.Clone(s.Recovered.Restored), exemptEarlier
	}

	restored = slices.Clone(s.Recovered.Restored)
	for _, r := range s.Recovered.Returned {
		if r.isLimit() && r.IsSuspended() {
			// This restriction comes from another map that was unknown at the time of the recovery.
			// Compare it too, because map o may be even stricter.
			restored = slices.Insert(restored, 0, r)
		}
	}
	return restored, ""
}

// isRestoredOnNewMachine reports whether the recovery that created the map first is known to have
// installed its master anew, as a restore does. No earlier map can have revoked that installation. Any
// other recovery runs on a candidate of the map from which it continues.
func (s *State) isRestoredOnNewMachine(first *candmap.Map) bool {
	basis, exact := s.findBasis(first)
	before, err := candmap.DecodeMap(basis.Payload)
	n := s.Node(first.Master)
	if err != nil || n == nil {
		return false
	}
	for _, c := range before.Candidates {
		if c.UUID == n.UUID {
			return c.Incarnation < n.Incarnation
		}
	}
	return exact || n.CTime.Equal(first.Issued) // a substitute may lack candidates that did not vote
}

// comparison holds a map that was unknown when the cluster was recovered, and data derived from that
// map. It is used to check whether the recovery has restored revoked access.
type comparison struct {
	*Overruled
	hashes   hashSet
	settings safeguards
	reach    mapReach
}

func newComparison(o *Overruled, places NodePlaces) comparison {
	var set *candmap.Settings
	if o.Roster != nil {
		set = o.Roster.Settings()
	}
	return comparison{o, readHashes(set), readSafeguards(o.Map.Map, set), places.readReach(o.Map.Map)}
}

// findRevoked reports whether c.Map had revoked or restricted the restored access r. It also overwrites
// the restrictions in r, such as From and Until, with those of the map.
func (c comparison) findRevoked(r *Returned) bool {
	switch r.Kind {
	case ReturnedSSHKey, ReturnedFrom, ReturnedUntil, ReturnedOptions:
		return findRevokedLogin(r, findPerson(c.Map.Map, r.Name))
	case ReturnedScope:
		return c.findNarrowerScope(r)
	case ReturnedRecoveryKey:
		return identifyRecovery(c.Map.Recovery) != r.Value
	case ReturnedCandidate:
		return c.Map.Candidate(r.Node) == nil && !c.hashes.hasAny(r.AccessHashes)
	case ReturnedSetting:
		g, known := c.settings[r.Name]
		stricter := known && g.laxity < r.Laxity
		r.Setting, r.Laxity = g.text, g.laxity
		return stricter
	}

	if c.Roster == nil {
		r.Exemption = exemptNoRoster
		r.Grants = cluster.Digest{}
		return r.Kind != ReturnedMember
	}
	if r.Kind.Holder() == HolderNode {
		return findRevokedOfNode(r, c.Roster.Node(r.Node))
	}
	// A missing hash shows that the access was revoked. The exception is the old map format that lists
	// no people, because that format has no hashes at all.
	return c.Map.People != nil && !c.hashes.hasAny(r.AccessHashes)
}

func findRevokedOfNode(r *Returned, n *candmap.RosterNode) bool {
	if n == nil || strconv.FormatUint(n.Incarnation, 10) != r.Value {
		r.Grants = cluster.Digest{}
		return true
	}
	differs := r.Kind == ReturnedGrants && r.Grants != n.Grants && (n.Grants != keepFiles || !r.Grants.IsZero())
	if differs {
		r.Grants = n.Grants
	}
	return differs
}

func findRevokedLogin(r *Returned, p *candmap.Person) bool {
	switch {
	case r.Kind == ReturnedSSHKey:
		return p == nil || !hasKey(p.SSH, r.Value)
	case p == nil:
		return false
	case r.Kind == ReturnedOptions:
		return findStricterOptions(r, p)
	case r.Kind == ReturnedUntil:
		earlier := isEarlierExpiry(p.Until, r.Until)
		r.Until = p.Until
		return earlier
	}

	narrower := len(p.From) > 0 && (len(r.From) == 0 || slices.ContainsFunc(r.From, func(n netip.Prefix) bool { return !coversNetwork(p.From, n) }))
	r.From = p.From
	return narrower
}

// isEarlierExpiry reports whether the expiry a is earlier than the expiry b. A zero time means no expiry.
func isEarlierExpiry(a, b time.Time) bool { return !a.IsZero() && (b.IsZero() || a.Before(b)) }

func coversNetwork(list []netip.Prefix, n netip.Prefix) bool {
	return slices.ContainsFunc(list, func(p netip.Prefix) bool { return p.Bits() <= n.Bits() && p.Contains(n.Addr()) })
}

// intersectNetworks returns the networks that both a and b allow. If a is empty, it allows all
// networks.
func intersectNetworks(a, b []netip.Prefix) []netip.Prefix {
	if len(a) == 0 {
		return b
	}
	both := slices.DeleteFunc(slices.Concat(a, b), func(n netip.Prefix) bool { return !coversNetwork(a, n) || !coversNetwork(b, n) })
	slices.SortFunc(both, netip.Prefix.Compare)
	both = slices.Compact(both)
	return both[:min(len(both), candmap.MaxFrom)]
}
