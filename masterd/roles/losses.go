package roles

import (
	"slices"
	"time"

	"rolekey/internal/input/recipients"
	"rolekey/masterd/state"
)

// The code in losses*.go compares two states of the cluster to determine which access people lose, and
// whether anyone can still log in to the master. Safety checks, the order of the job queue and exit
// codes are based on this comparison rather than on the form of a request. It does no I/O.

// LossKind is a bit set of the ways in which a credential loses access.
type LossKind uint

// The ways in which a credential can lose access. All but the last three apply to SSH keys.
const (
	LossKey         LossKind = 1 << iota // nobody has the key afterwards
	LossOwner                            // the key passes to another person
	LossNodes                            // the key gives access to fewer nodes
	LossPlaces                           // the key works from fewer source addresses
	LossTime                             // the key expires earlier
	LossOptions                          // the key newly requires a touch or a PIN
	LossRecipient                        // the person's recipient key is removed or replaced, or expires earlier
	LossCertificate                      // the remote API certificate is removed or replaced, or expires earlier
	LossPermission                       // the remote API certificate gets a lower permission

	// LossLimits combines the kinds that restrict the use of a key without removing it from any node.
	LossLimits = LossPlaces | LossTime | LossOptions
)

// Loss describes the access that one credential loses.
type Loss struct {
	Kind        LossKind
	Fingerprint string // set only if the credential is an SSH key
	Person      string // owner of the credential before the change
	NextOwner   string // owner of the SSH key after the change; empty if it is removed
}

// AccessChange describes the access that people lose between two states.
type AccessChange struct {
	Losses []Loss
	// LastLogin means that a person could log in to the master before, and none can afterwards.
	LastLogin bool
	// LastRecipient means that the change leaves no usable recipient key, although there was one
	// before. Recipient keys decrypt backups and locked disks.
	LastRecipient bool
	// RevokesRecipient means that a recipient key is revoked as a login. Such a key stays for unlocking
	// the candidates if it is the last one.
	RevokesRecipient bool
}

// CompareAccess returns the access that people lose between two states, evaluated at the given time.
//
// If a node leaves the cluster, the access to that node is ignored. But if a person was allowed to log
// in from that node, the removal of that source address is reported as a loss.
func CompareAccess(before, after *state.State, now time.Time) AccessChange {
	_, had := before.SplitRecipients(before.ListRegisteredRecipients())
	_, has := after.SplitRecipients(after.ListRegisteredRecipients())
	revoked, _ := after.SplitRecipients(had)
	endsBackups := len(revoked) > 0 && !CanBackUp(after, now)

	return AccessChange{
		Losses:           slices.Concat(compareKeys(before, after, now), compareOthers(before, after)),
		LastLogin:        CanAnybodyLogIn(before, now) && !CanAnybodyLogIn(after, now),
		LastRecipient:    endsBackups || (len(had) > 0 && len(has) == 0) || (!canUnlock(after, has, now) && canUnlock(before, had, now)),
		RevokesRecipient: len(revoked) > 0,
	}
}

// Revokes reports whether anybody loses any access.
func (c AccessChange) Revokes() bool { return len(c.Losses) > 0 }

// SumTaken returns the combined losses of all credentials that the named person owned before the
// change.
func (c AccessChange) SumTaken(person string) (sum LossKind) {
	for _, l := range c.Losses {
		if l.Person == person {
			sum |= l.Kind
		}
	}
	return sum
}

// SumKept returns the combined losses of the SSH keys that the named person owns after the change,
// regardless of who owned the keys before. The Owner bit is never set in the result.
func (c AccessChange) SumKept(person string) (sum LossKind) {
	for _, l := range c.Losses {
		if l.NextOwner == person {
			sum |= l.Kind &^ LossOwner
		}
	}
	return sum
}

// ListGuardedKeys returns the kinds of keys ("SSH key", "recipient key") for which the change removes
// the last usable key. Such a change is allowed only if it is forced. Recipient keys are listed only if
// hasAutolock is true, because a cluster without autolock works without them. They are not listed if
// the change revokes one as a login, because nothing may refuse that revocation.
func (c AccessChange) ListGuardedKeys(hasAutolock bool) (kinds []string) {
	if c.LastLogin {
		kinds = append(kinds, "SSH key")
	}
	if c.LastRecipient && hasAutolock && !c.RevokesRecipient {
		kinds = append(kinds, "recipient key")
	}
	return kinds
}

// CanAnybodyLogIn reports whether any person can log in to the master at the given time.
func CanAnybodyLogIn(s *state.State, at time.Time) bool {
	return slices.ContainsFunc(s.Admins, func(a state.Admin) bool { return CanLogIn(s, &a, at) })
}

// CanLogIn reports whether the given person can log in to the master at the given time. A person who is
// limited to a set of nodes (a scope) cannot, because such a set never includes the master. Permission
// to log in from an offline node is sufficient, because that node's machine may still be running.
func CanLogIn(s *state.State, a *state.Admin, at time.Time) bool {
	return s.LogsIn(a, at) && HasPlace(s, a)
}

// CanBackUp reports whether s has a key to which a backup is encrypted by default.
func CanBackUp(s *state.State, now time.Time) bool {
	registered := s.ListRegisteredRecipients()
	ended := s.FindEndedLogins(now, state.IdentifyLogins(registered)...)
	return slices.ContainsFunc(registered, func(r state.Recipient) bool {
		key, err := recipients.Load(r.Key, now)
		_, hasEnded := ended[key.Fingerprint]
		a := s.Admin(r.Name)
		return err == nil && !hasEnded && (a == nil || !a.Expired(now))
	})
}

// canUnlock reports whether one of the given recipient keys of s has not expired and is usable for
// encryption.
func canUnlock(s *state.State, keys []state.Recipient, now time.Time) bool {
	return slices.ContainsFunc(keys, func(r state.Recipient) bool {
		a := s.Admin(r.Name)
		return (a == nil || !a.Expired(now)) && recipients.Try(r.Key) == nil
	})
}

// compareOthers returns the losses of recipient keys and certificates.
func compareOthers(before, after *state.State) (list []Loss) {
	for _, name := range before.AdminNames() {
		was, is := before.Admin(name), after.Admin(name)
		isShortened := was != nil && is != nil && expiresEarlier(was.Until, is.Until)
		if was != nil && was.Recipient != "" && (is == nil || is.Recipient != was.Recipient || isShortened) {
			list = append(list, Loss{Kind: LossRecipient, Person: name})
		}

		switch had, has := before.RAPI.AdminNamed(name), after.RAPI.AdminNamed(name); {
		case had == nil:
		case has == nil || has.Digest != had.Digest || isShortened || (was == nil && is != nil && !is.Until.IsZero()):
			list = append(list, Loss{Kind: LossCertificate, Person: name})
		case !has.Permission.Allows(had.Permission):
			list = append(list, Loss{Kind: LossPermission, Person: name})
		}
	}
	return list
}

// expiresEarlier reports whether the second expiry time comes before the first. The zero time means no
// expiry.
func expiresEarlier(was, is time.Time) bool { return !is.IsZero() && (was.IsZero() || is.Before(was)) }
