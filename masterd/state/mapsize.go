package state

import (
	"cmp"
	"math"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
)

// roomForNarrowing is the part of the map that no added access can take. It serves the limits that
// are too large to reserve for every person: a further scope, origins and options of keys.
const roomForNarrowing = 8 << 10

// What measureFullMap adds to a map that has neither scopes nor dates.
const (
	roomForPerson = len(`,"scope":255`) + len(`"2006-01-02T15:04:05.000Z"`) - len("null")
	roomForOthers = 2 << 10 // the names of the members for scopes, recovery keys and longer numbers
)

// CheckRoomForAccess refuses a change of people or scopes that goes beyond a limit: the number of
// different scopes, or the size of the map with all that measureFullMap reserves. So it never refuses
// a removal, a demotion, a promotion, an expiry, or a narrowing to no node or to an existing scope.
// The numbers of people and of the bytes of their keys are limited in every state; see checkAdmins.
func CheckRoomForAccess(before, after *State) error {
	if after.FeatureLevel < LevelScopes || !before.Founded() {
		return nil
	}
	switch changed := changesPeople(before, after); {
	case changed && addsAccess(before, after), !changed && marksNode(before, after):
		return checkRoomToAdd(before, after)
	case changed && outgrowsMap(before, after, candmap.MaxMapPayload):
		return refuseFullMap().WithHint("these always fit: --on %s, the selectors of another person's scope, --until, and the removal of the person", ScopeNone)
	}
	return nil
}

func checkRoomToAdd(before, after *State) error {
	if n := len(after.indexScopes()); n > MaxScopes && n > len(before.indexScopes()) {
		return conflict("there would be %d different scopes, and the limit is %d", n, MaxScopes).
			WithHint("give several people the same selectors; gnt-cluster admin list shows them")
	}
	if outgrowsMap(before, after, candmap.MaxMapPayload-roomForNarrowing) {
		return refuseFullMap().WithHint("remove people or keys that are not needed, or use fewer scopes or shorter lists for --from")
	}
	return nil
}

func refuseFullMap() *cluster.Error {
	return conflict("the candidate map would exceed %d KiB, with room for %d master candidates and for taking access away",
		candmap.MaxMapPayload>>10, candmap.MaxCandidates)
}

// outgrowsMap reports whether a change needs more room, and more than the limit.
func outgrowsMap(before, after *State, limit int) bool {
	size := after.measureFullMap()
	return size > limit && size > before.measureFullMap()
}

// changesPeople reports whether a change adds or modifies the record of a person.
func changesPeople(before, after *State) bool {
	if len(before.Admins) == len(after.Admins) && (len(after.Admins) == 0 || &before.Admins[0] == &after.Admins[0]) {
		return false
	}
	return slices.ContainsFunc(after.Admins, func(a Admin) bool { return !reflect.DeepEqual(before.Admin(a.Name), &a) })
}

// addsAccess reports whether a change of records gives a person more.
func addsAccess(before, after *State) bool {
	owners := map[string]*Admin{}
	for i, a := range before.Admins {
		for _, k := range a.SSH {
			owners[string(k.Blob)] = &before.Admins[i]
		}
	}
	return slices.ContainsFunc(after.Admins, func(a Admin) bool {
		return slices.ContainsFunc(a.SSH, func(k cluster.SSHKey) bool {
			old := owners[string(k.Blob)]
			return old == nil || after.widensScope(old.Scope, a.Scope) || widensOrigins(old, &a)
		})
	})
}

// marksNode reports whether a node joins the scopes. A mark from an overruled map gives no access.
func marksNode(before, after *State) bool {
	for id, n := range after.Nodes {
		if n.WasScoped && n.Isolation == IsolationComplete && before.Nodes[id] != nil && !before.Nodes[id].WasScoped && !after.hasReturnedMark(id) {
			return true
		}
	}
	return false
}

// widensScope reports whether a scope gives access to a node to which the old one gives none.
func (s *State) widensScope(old, next *Scope) bool {
	if old == nil || old.Equal(next) {
		return false
	}
	return next == nil || slices.ContainsFunc(s.ResolveScope(next), func(id cluster.NodeID) bool { return !old.covers(s.Nodes[id]) })
}

// widensOrigins reports whether a person may come from more places.
func widensOrigins(old, next *Admin) bool {
	isNew := func(p netip.Prefix) bool {
		return !slices.ContainsFunc(old.From, func(o netip.Prefix) bool { return o.Bits() <= p.Bits() && o.Contains(p.Addr()) })
	}
	return len(old.From)+len(old.FromNodes) > 0 && (slices.ContainsFunc(next.From, isNew) || !isSubset(next.FromNodes, old.FromNodes))
}

func isSubset[T comparable](part, whole []T) bool {
	return !slices.ContainsFunc(part, func(v T) bool { return !slices.Contains(whole, v) })
}

// measureFullMap returns the size that the map can reach without a further scope, key, origin or
// option: with all candidates, a scope and an expiry for every person, and all bitmaps.
func (s *State) measureFullMap() int {
	m, _, err := Derive(s, minTime.AddDate(1, 0, 0))
	if err != nil {
		return 0 // deriveMap reports it
	}
	dropScopesAndDates(m)
	payload, err := m.Encode()
	if cluster.CodeOf(err) == cluster.CodeTooLarge {
		return math.MaxInt
	}
	bitmaps := s.countBitmaps() * (measureJSON(make([]byte, (len(m.ScopeNodes)+7)/8)) + 1)
	candidates := candmap.MaxCandidates*(s.measureLargestCandidate()+1) - measureJSON(m.Candidates)
	return len(payload) + bitmaps + candidates + len(m.People)*roomForPerson + roomForOthers
}

// dropScopesAndDates gives a map a size that does not depend on who has a scope or an expiry. The
// result serves only to be measured.
func dropScopesAndDates(m *candmap.Map) {
	m.People = m.ListAllPeople()
	m.ScopedPeople = nil
	m.Scopes = nil
	m.MinRSABits = cmp.Or(m.MinRSABits, cluster.DefaultMinRSABits)
	slices.SortFunc(m.People, func(a, b candmap.Person) int { return cmp.Compare(a.Name, b.Name) })
	for i := range m.People {
		m.People[i].Until = time.Time{}
	}
}

// countBitmaps returns how many bitmaps the map may need: one for each scope, because removing a tag
// may make two equal ones differ, one for no node, and one for each suspended scope.
func (s *State) countBitmaps() int {
	scopes := s.indexScopes()
	none := new(Scope)
	scopes[none.makeKey()] = none
	return len(scopes) + len(selectRecords(s.ListReturned(), func(r Returned) bool { return r.Kind == ReturnedScope }))
}

// measureLargestCandidate returns the largest entry that a master capable node would have during a
// renewal.
func (s *State) measureLargestCandidate() (size int) {
	key := makeSampleKey(s.Params.SSH())
	keys := &CandidateKeys{Client: make([]cluster.Digest, 2), Signing: s.Nodes[s.Master].Keys.Signing, SSH: []cluster.SSHKey{key, key}}
	for _, n := range s.Nodes {
		if entry := *n; n.Flags.MasterCapable {
			entry.Keys, entry.Voter = keys, false
			size = max(size, measureJSON(entry.candidate()))
		}
	}
	return size
}

// makeSampleKey returns a value with the size of a public key of the cluster's type.
func makeSampleKey(set cluster.SSHSettings) cluster.SSHKey {
	switch set.KeyType {
	case "rsa":
		return cluster.SSHKey{Type: "ssh-rsa", Blob: make([]byte, 23+max(set.KeyBits, cluster.MinRSABits)/8)}
	case "ecdsa":
		return cluster.SSHKey{Type: "ecdsa-sha2-nistp521", Blob: make([]byte, 172)}
	}
	return cluster.SSHKey{Type: "ssh-ed25519", Blob: make([]byte, 51)}
}
