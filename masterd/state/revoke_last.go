package state

import (
	"bytes"
	"slices"

	"rolekey/cluster"
	"rolekey/internal/grants"
)

// levelLastRevocation is the feature level from which the state has Revocations.Last.
const levelLastRevocation = 14

// HasRevokedSince reports whether a map after the given version has taken access from a person, a node
// or a user of the remote API. A renewal of a node's keys does not count. For the maps from before
// feature level levelLastRevocation, it knows only of the losses that have a record in Revocations.
func (s *State) HasRevokedSince(v cluster.Version) bool {
	r := s.ListRevocations()
	return r.Last.Newer(v) || r.hasRecordSince(v)
}

// hasRecordSince reports whether r has the record of a revocation by a map after the given version. A
// scheduled expiry does not count, because a new person may have one from the start.
func (r *Revocations) hasRecordSince(v cluster.Version) bool {
	isRevoked := func(k RevokedKey) bool { return k.Version.Newer(v) && k.ScheduledExpiry.IsZero() && !k.Renewed }
	return slices.ContainsFunc(r.Keys, isRevoked) ||
		slices.ContainsFunc(r.Partial, func(k RevokedKey) bool { return k.Version.Newer(v) }) ||
		slices.ContainsFunc(r.Narrowed, func(p NarrowedPerson) bool { return p.Version.Newer(v) }) ||
		slices.ContainsFunc(r.Recipients, func(k RevokedRecipient) bool { return k.Version.Newer(v) }) ||
		slices.ContainsFunc(r.Grants, func(g LostGrant) bool { return g.Version.Newer(v) }) ||
		slices.ContainsFunc(r.Machines, func(m RemovedMachine) bool { return m.Version.Newer(v) })
}

// followLast sets r.Last if the change between the two states takes any access away. The other records
// in r must already include that change.
func (r *Revocations) followLast(before, after *State) {
	if after.FeatureLevel < levelLastRevocation {
		return
	}
	if r.hasRecordSince(before.headMap.At()) || takesFromPeople(before, after) || takesFromAPI(before, after) || takesFromNodes(before, after) {
		r.Last = after.headMap.At()
	}
}

// takesFromPeople reports whether a person's access expires earlier, or a person has lost a grant.
func takesFromPeople(before, after *State) bool {
	for _, is := range after.Admins {
		if was := before.Admin(is.Name); was != nil && isEarlierExpiry(is.Until, was.Until) {
			return true
		}
	}

	kept := map[[2]string]bool{}
	for _, p := range after.ListPersonGrants() {
		kept[[2]string{p.Person, p.Grant.Name}] = true
	}
	return slices.ContainsFunc(before.ListPersonGrants(), func(p PersonGrant) bool { return !kept[[2]string{p.Person, p.Grant.Name}] })
}

// takesFromAPI reports whether a password or certificate for the remote API has been removed or
// replaced, or has a lower permission.
func takesFromAPI(before, after *State) bool {
	for _, was := range before.RAPI.Users {
		is := after.RAPI.User(was.Name)
		if is == nil || !bytes.Equal(is.Hash.Reveal(), was.Hash.Reveal()) || !is.Permission.Allows(was.Permission) {
			return true
		}
	}

	return slices.ContainsFunc(before.RAPI.Admins, func(was RAPIAdmin) bool {
		is := after.RAPI.Admin(was.Digest)
		return is == nil || !is.Permission.Allows(was.Permission)
	})
}

// takesFromNodes reports whether a node has been removed or added again, or has lost a grant.
func takesFromNodes(before, after *State) bool {
	for id, was := range before.Nodes {
		if is := after.Nodes[id]; is == nil || is.Incarnation != was.Incarnation {
			return true
		}

		had, has := before.GrantsOf(id), after.GrantsOf(id)
		isLost := func(item *grants.Item) bool {
			return !slices.ContainsFunc(has.Items, func(other *grants.Item) bool { return other.Name == item.Name })
		}
		if had != has && slices.ContainsFunc(had.Items, isLost) {
			return true
		}
	}
	return false
}
