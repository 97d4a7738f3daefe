package access

import (
	"fmt"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
)

// An administrator may dismiss an entry because the key's owner is still a colleague. A typical case is
// a replaced key that stays in the person's own account. The key's revocation record does not change
// when that person leaves. So the IDs for a person's key also depend on the access that the person
// still has, and the dismissal ends with that access.

// chooseID returns the ID by which the access of the revoked key k on node can be dismissed. node is
// zero if the access is not on one particular node. makeID must hash its suffix into an ID.
//
// The suffix has two parts. The first names the later revocation that has ended the person's logins,
// if there is one. The second is present while the person is an administrator. Both parts are empty for
// the keys that a person has lost by being removed.
func (a *assessment) chooseID(k *state.RevokedKey, node cluster.NodeID, makeID func(suffix string) string) string {
	if k == nil || k.Holder.Kind != remaining.Person {
		return makeID("")
	}

	person := a.getStandings()[k.Holder.Name]
	suffix := ""
	if end := a.findEndOfLogins(person, node); end != nil && isLaterLoss(end, k) {
		suffix = fmt.Sprint(" until ", end.Version)
	}

	// A dismissal without the second part also holds for an administrator. It was made while the person
	// had left, or by release 0.8.0 or older.
	if id := makeID(suffix); a.dismissed[id] || !person.isAdministrator {
		return id
	}
	return makeID(suffix + " with access")
}

// findEndOfLogins returns the revocation that has ended a person's logins, either on all nodes or on
// node. It returns nil if the person may log in there, and if the person may log in elsewhere and node
// has not left the person's scope.
func (a *assessment) findEndOfLogins(person standing, node cluster.NodeID) (end *state.RevokedKey) {
	if !person.mayLogIn {
		return person.lastLoss
	}

	for _, k := range person.scopeLosses {
		if a.hadKey(node, k) && (end == nil || isLaterLoss(k, end)) {
			end = k
		}
	}
	if end == nil || a.State.Node(node) == nil || a.hasAccess(node, end) {
		return nil
	}
	return end
}

// standing describes the access that one person still has, and how the person has lost SSH keys.
type standing struct {
	isAdministrator bool                // the person is not removed and has not expired, but may lack an SSH key
	mayLogIn        bool                // the newest map lists the person, who has not expired
	lastLoss        *state.RevokedKey   // the latest revocation on all nodes; nil if there is none
	scopeLosses     []*state.RevokedKey // the revocations on nodes that have left the person's scope
}

// getStandings returns the standing of each present or former administrator, by name. It builds the
// index on first use.
func (a *assessment) getStandings() map[string]standing {
	if a.standings != nil {
		return a.standings
	}

	all := map[string]standing{}
	for _, p := range a.State.RAPI.Admins {
		all[p.Name] = standing{isAdministrator: true}
	}
	for _, p := range a.State.Admins {
		all[p.Name] = standing{isAdministrator: !p.Expired(a.findLaterTime())}
	}
	for _, p := range a.State.HeadMap().ListAllPeople() {
		all[p.Name] = standing{isAdministrator: all[p.Name].isAdministrator, mayLogIn: a.isUnexpired(p)}
	}

	for _, k := range a.keys {
		if !isPersonalSSHKey(k) {
			continue
		}

		person := all[k.Holder.Name]
		if a.byFingerprint[k.Fingerprint] != k {
			person.scopeLosses = append(person.scopeLosses, k)
		} else if person.lastLoss == nil || isLaterLoss(k, person.lastLoss) {
			person.lastLoss = k
		}
		all[k.Holder.Name] = person
	}

	a.standings = all
	return all
}

// isLaterLoss reports whether the revocation k counts as later than the revocation other of the same
// person. An expiry (--until) always counts as later than a removal of a key, because the version of an
// expiry is that of the map which has scheduled it.
func isLaterLoss(k, other *state.RevokedKey) bool {
	if k.ScheduledExpiry.IsZero() != other.ScheduledExpiry.IsZero() {
		return other.ScheduledExpiry.IsZero()
	}
	return k.Version.Newer(other.Version)
}
