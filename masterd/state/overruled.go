package state

import (
	"net/netip"
	"slices"
	"strconv"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
)

// Overruled is a map that a recovery did not know, with verified signatures. Its voters may
// have been hostile.
type Overruled struct {
	Map    *candmap.Verified
	Roster *candmap.Roster // nil: the node did not have all of it
}

// FindRecovery returns the first map of the epoch after this one, or nil.
func (s *State) FindRecovery(epoch uint64) *candmap.Map {
	i := slices.IndexFunc(s.Chain, func(e ChainEntry) bool { return e.Version.Epoch == epoch+1 })
	if i < 0 {
		return nil
	}
	m, _ := candmap.DecodeMap(s.Chain[i].Payload) // the state was checked when it was loaded
	return m
}

// findBasis returns the map from which a recovery continued. If the chain has dropped it, it
// returns the last one that changed the authority: the same keys must sign what follows.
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

// VerifyOverruled verifies that the maps of a node lead from the one on which a recovery was
// based to the one that the node claims. Former voters can sign maps that follow from older
// ones, so those prove nothing.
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
		return &Overruled{Map: m}, nil // the map alone proves who may log in
	}
	return &Overruled{m, roster}, nil
}

// Why access that has returned is not suspended.
const (
	exemptLastKey  = "no other SSH key is certain to work"
	exemptRegiven  = "root gave or changed it after the recovery"
	exemptLockKey  = "that would change the lock keys"
	exemptDecision = "only root decides on it"
	exemptNoRoster = "the roster of that map is missing, so that it is not proven"
	exemptNoRecord = "the recovery took place below feature level 7"
	exemptEarlier  = "there has been another recovery since"
)

// FindReturned returns the access that a recovery restored, and that an overruled map had
// revoked. That of people comes first.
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

// listComparable returns the access to compare with a map, and why none of it can be suspended.
// Without a record that is all access which root has not changed since the recovery.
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
		if r.isLimit() && r.IsSuspended() { // this map may have narrower ones
			restored = slices.Insert(restored, 0, r)
		}
	}
	return restored, ""
}

// comparison compares access with an overruled map.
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

// findRevoked reports whether the map does not give r, and sets the limits of r to the map's.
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
	return c.Map.People != nil && !c.hashes.hasAny(r.Marks) // a map without people has no hashes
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
		earlier := isEarlierEnd(p.Until, r.Until)
		r.Until = p.Until
		return earlier
	}
	narrower := len(p.From) > 0 && (len(r.From) == 0 || slices.ContainsFunc(r.From, func(n netip.Prefix) bool { return !coversNetwork(p.From, n) }))
	r.From = p.From
	return narrower
}

// isEarlierEnd compares two ends of access; zero means that there is none.
func isEarlierEnd(a, b time.Time) bool { return !a.IsZero() && (b.IsZero() || a.Before(b)) }

func coversNetwork(list []netip.Prefix, n netip.Prefix) bool {
	return slices.ContainsFunc(list, func(p netip.Prefix) bool { return p.Bits() <= n.Bits() && p.Contains(n.Addr()) })
}

// intersectNetworks returns the networks that both lists allow. An empty a allows all.
func intersectNetworks(a, b []netip.Prefix) []netip.Prefix {
	if len(a) == 0 {
		return b
	}
	both := slices.DeleteFunc(slices.Concat(a, b), func(n netip.Prefix) bool { return !coversNetwork(a, n) || !coversNetwork(b, n) })
	slices.SortFunc(both, netip.Prefix.Compare)
	both = slices.Compact(both)
	return both[:min(len(both), candmap.MaxFrom)]
}
