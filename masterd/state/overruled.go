package state

import (
	"net/netip"
	"slices"
	"strconv"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
)

// Overruled is a candidate map that a recovery missed and replaced, so that the revocations in it may
// have been undone. Its signatures are verified, but the voters who signed it may have been hostile.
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

// findBasis returns the map from which a recovery continued; first is the map that the recovery
// created. If the chain has dropped that basis, exact is false, and the result is the old epoch's last
// map that changed the signing keys. That map can stand in for the basis, because the same keys must
// sign the maps that follow either.
func (s *State) findBasis(first *candmap.Map) (basis ChainEntry, exact bool) {
	for _, e := range s.Chain {
		if e.Hash == first.Previous {
			return e, true
		}
		if e.Authority && e.Version.Epoch == first.Epoch-1 {
			basis = e
		}
	}
	return basis, false
}

// VerifyOverruled verifies a node's claim that it held a map that a recovery missed; at and hash
// identify that map. The signed maps in envs must lead to it from the map on which the recovery was
// based. A chain from an older map proves nothing, because former voters could sign one. docs holds the
// parts of the map's roster.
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

// Values of Returned.Spared. They explain why access is not suspended although a recovery has undone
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

// FindReturned returns the access that a recovery restored although o, a map that the recovery missed,
// had revoked it. The access of people comes first.
func (s *State) FindReturned(o *Overruled) (found []Returned) {
	c := newComparison(o, s.indexRecoveredNodes())
	restored, exemption := s.listComparable(o)
	for _, r := range restored {
		r.OtherSelectors = r.Kind == ReturnedScope && s.hadOtherSelectors(c, r.Name)
		if !c.findRevoked(&r) || s.isSettled(&r) {
			continue
		}

		r.Map = o.Map.At()
		r.Marks = nil
		r.Listed = r.Kind.Holder() == HolderPerson && findPerson(o.Map.Map, r.Name) != nil
		if r.Spared == "" {
			r.Spared = exemption
		}
		found = append(found, r)
	}

	return append(found, s.findLostMarks(o)...)
}

// listComparable returns the access restored by a recovery that must be compared with o, a map that the
// recovery missed. If none of it can be suspended, exemption gives the reason. If the state has no
// record of the recovery, restored is all access that the administrator has not changed since the
// recovery.
func (s *State) listComparable(o *Overruled) (restored []Returned, exemption string) {
	first := s.FindRecovery(o.Map.Epoch)
	isLater := func(r Returned) bool { return s.findChanged(&r).After(first.Issued) }
	switch {
	case !s.HasRecoveryRecord():
		return slices.DeleteFunc(s.listRestored(s.indexRecoveredNodes()), isLater), exemptNoRecord
	case first.Epoch != s.Recovered.Epoch:
		return slices.Clone(s.Recovered.Carried), exemptEarlier
	}

	restored = slices.Clone(s.Recovered.Carried)
	for _, r := range s.Recovered.Returned {
		if r.isLimit() && r.IsSuspended() {
			// Also compare the restrictions that another missed map has already imposed, because o may
			// have stricter ones.
			restored = slices.Insert(restored, 0, r)
		}
	}
	return restored, ""
}

// comparison holds a map that a recovery missed, together with the data derived from it that is needed
// to check restored access against it.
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
		return c.Map.Candidate(r.Node) == nil && !c.hashes.hasAny(r.Marks)
	case ReturnedSetting:
		g, known := c.settings[r.Name]
		stricter := known && g.laxity < r.Laxity
		r.Setting, r.Laxity = g.text, g.laxity
		return stricter
	}

	if c.Roster == nil {
		r.Spared = exemptNoRoster
		r.Grants = cluster.Digest{}
		return r.Kind != ReturnedMember
	}
	if r.Kind.Holder() == HolderNode {
		return findRevokedOfNode(r, c.Roster.Node(r.Node))
	}
	// A map in a format without people has no access hashes, so a missing hash proves nothing there.
	return c.Map.People != nil && !c.hashes.hasAny(r.Marks)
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
