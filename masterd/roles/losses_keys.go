package roles

import (
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/masterd/state"
)

// compareKeys returns a Loss for each SSH key that loses access or changes its owner between the two
// states. A key that moves to another person is compared with its access under the new owner.
func compareKeys(before, after *state.State, now time.Time) (list []Loss) {
	owners := map[string]*state.Admin{}
	for i := range after.Admins {
		for _, k := range after.Admins[i].SSH {
			owners[string(k.Blob)] = &after.Admins[i]
		}
	}

	c := comparison{before: before, after: after, now: now, scopes: map[[2]string]bool{}}
	for i := range before.Admins {
		was := &before.Admins[i]
		for _, k := range was.SSH {
			l := Loss{Kind: LossKey, Person: was.Name}
			if is := owners[string(k.Blob)]; is != nil {
				l.Kind = c.compareKey(k, was, is)
				l.NextOwner = is.Name
			}
			if l.Kind != 0 {
				l.Fingerprint = k.Fingerprint()
				list = append(list, l)
			}
		}
	}
	return list
}

// comparison holds the arguments and the cache of one call of compareKeys.
type comparison struct {
	before, after *state.State
	now           time.Time
	scopes        map[[2]string]bool // caches the result of losesNodes for each pair of old and new scope
}

// compareKey returns the ways in which SSH key k loses access. The parameters was and is describe
// the key's owner before and after the change.
func (c comparison) compareKey(k cluster.SSHKey, was, is *state.Admin) (kind LossKind) {
	if was.Name != is.Name {
		kind = LossOwner
	}

	places := listSourceNetworks(c.before, was)
	if !c.before.HasLogin(was, c.now) || len(places) == 0 {
		return kind // the key gave no access before, so it has none to lose
	}

	if c.losesNodes(was, is) {
		kind |= LossNodes
	}
	if !coversNetworks(listSourceNetworks(c.after, is), places) {
		kind |= LossPlaces
	}
	if expiresEarlier(was.Until, is.Until) {
		kind |= LossTime
	}
	if had, has := was.Options.Find(k), is.Options.Find(k); (has.VerifyRequired && !had.VerifyRequired) || (had.NoTouchRequired && !has.NoTouchRequired) {
		kind |= LossOptions
	}
	return kind
}

// losesNodes reports whether an SSH key loses access to at least one node. The parameters was and
// is describe the key's owner before and after the change. Nodes that have left the cluster are
// ignored.
func (c comparison) losesNodes(was, is *state.Admin) bool {
	if c.after.LogsIn(is, c.now) {
		return false
	}

	pair := [2]string{identifyNodes(c.before, was, c.now), identifyNodes(c.after, is, c.now)}
	lost, known := c.scopes[pair]
	if !known {
		open := c.after.ListOpenNodes(is, c.now)
		lost = slices.ContainsFunc(c.before.ListOpenNodes(was, c.now), func(id cluster.NodeID) bool {
			_, stays := slices.BinarySearchFunc(open, id, state.CompareID)
			return !stays && c.after.Node(id) != nil
		})
		c.scopes[pair] = lost
	}
	return lost
}

// identifyNodes returns a cache key for the set of nodes that the given person can log in to. Two
// people get the same cache key only if their sets are equal. Caching pays off because computing a set
// reads all nodes, and many people have the same set.
func identifyNodes(s *state.State, a *state.Admin, now time.Time) string {
	if !s.HasLogin(a, now) || s.IsSuspended(state.ReturnedScope, a.Name) {
		return "person " + a.Name
	}
	return strings.Join(s.ListSelectors(a.Scope), " ")
}
