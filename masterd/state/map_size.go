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

// roomForNarrowing is the number of bytes that must stay free in the candidate map when access is
// added. The space is kept for later restrictions of access. A restriction can enlarge the map by
// adding a scope, source networks or key options. All people share this space, because a separate
// reserve for each person would be too large.
const roomForNarrowing = 8 << 10

// Bytes that measureFullMap adds to the size of a map from which it has stripped all scopes and expiry
// dates.
const (
	roomForPerson = len(`,"scope":255`) + len(`"2006-01-02T15:04:05.000Z"`) - len("null")
	roomForOthers = 2 << 10 // covers the JSON field names for scopes, recovery keys, and longer numbers
)

// CheckRoomForAccess refuses a change of people or scopes if the candidate map would have too many
// distinct scopes or become too large. The size includes space that measureFullMap reserves for later
// changes. Thanks to this reserve, the following changes always fit: a removal, a demotion, a
// promotion, an expiry date, and limiting a person to an empty or existing scope.
//
// The number of people and the total size of their keys are checked separately, in every state; see
// checkAdmins.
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

// outgrowsMap reports whether the change between the two states enlarges the candidate map and leaves
// it above the given size limit. The sizes include the space that is reserved for later changes.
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

// addsAccess reports whether the change between the two states gives people more SSH access. That is
// the case if a key is added, if an existing key may log in to more nodes, or if a key's list of
// allowed sources is widened. Dropping that list altogether does not count.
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

// marksNode reports whether the change between the two states makes a node accessible through a
// person's scope for the first time. Such a change sets Node.WasScoped. The flag can also be set to
// restore it after a cluster recovery has lost it. That case is ignored, because it gives nobody
// access.
func marksNode(before, after *State) bool {
	for id, n := range after.Nodes {
		if n.WasScoped && n.Isolation == IsolationComplete && before.Nodes[id] != nil && !before.Nodes[id].WasScoped && !after.hasReturnedMark(id) {
			return true
		}
	}
	return false
}

// widensScope reports whether the second scope gives access to any node outside the first scope. A nil
// scope means all nodes.
func (s *State) widensScope(old, next *Scope) bool {
	if old == nil || old.Equal(next) {
		return false
	}
	return next == nil || slices.ContainsFunc(s.ResolveScope(next), func(id cluster.NodeID) bool { return !old.covers(s.Nodes[id]) })
}

// widensOrigins compares a person's old and new record, and reports whether the new record lists an
// additional network or node to log in from. It returns false if the old record already allows logins
// from anywhere.
func widensOrigins(old, next *Admin) bool {
	isNew := func(p netip.Prefix) bool {
		return !slices.ContainsFunc(old.From, func(o netip.Prefix) bool { return o.Bits() <= p.Bits() && o.Contains(p.Addr()) })
	}
	return len(old.From)+len(old.FromNodes) > 0 && (slices.ContainsFunc(next.From, isNew) || !isSubset(next.FromNodes, old.FromNodes))
}

func isSubset[T comparable](part, whole []T) bool {
	return !slices.ContainsFunc(part, func(v T) bool { return !slices.Contains(whole, v) })
}

// measureFullMap returns the size in bytes to which the candidate map can grow without a further scope,
// key, source network or key option. It assumes the maximum number of candidates, a scope and an expiry
// date for every person, and all node bitmaps that the scopes may need.
func (s *State) measureFullMap() int {
	m, _, err := Derive(s, minTime.AddDate(1, 0, 0))
	if err != nil {
		return 0 // deriveMap reports the same error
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

// dropScopesAndDates strips the scopes and expiry dates from m, so that its size does not depend on who
// has them. Afterwards m is good only for measuring.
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

// countBitmaps returns how many node bitmaps the candidate map may need for scopes. It counts one for
// the empty scope, and one for each distinct scope. It adds one for each person whose scope a cluster
// recovery has widened, since access to the extra nodes may be suspended. Two scopes count separately
// even if they currently select the same nodes, because removing a tag may make the scopes differ.
func (s *State) countBitmaps() int {
	scopes := s.indexScopes()
	none := new(Scope)
	scopes[none.makeKey()] = none
	return len(scopes) + len(selectRecords(s.ListReturned(), func(r Returned) bool { return r.Kind == ReturnedScope }))
}

// measureLargestCandidate returns the size of the largest candidate entry that any master capable node
// would have in the map during a renewal, when it has both old and new keys.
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

// makeSampleKey returns a dummy SSH key that is as large as a public key of the type that set
// specifies.
func makeSampleKey(set cluster.SSHSettings) cluster.SSHKey {
	switch set.KeyType {
	case "rsa":
		return cluster.SSHKey{Type: "ssh-rsa", Blob: make([]byte, 23+max(set.KeyBits, cluster.MinRSABits)/8)}
	case "ecdsa":
		return cluster.SSHKey{Type: "ecdsa-sha2-nistp521", Blob: make([]byte, 172)}
	}
	return cluster.SSHKey{Type: "ssh-ed25519", Blob: make([]byte, 51)}
}
