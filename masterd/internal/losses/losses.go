// Package losses compares two states of the cluster: which access do people lose, and can any of them
// still log in to the master? Guards, the order of the queue and exit codes follow from the answer, and
// not from the form of a request. The package does no I/O.
package losses

import (
	"slices"
	"time"

	"rolekey/internal/input/recipients"
	"rolekey/masterd/state"
)

// Kind is a set of the ways in which a credential loses access.
type Kind uint

// The ways. All but the last three concern SSH keys.
const (
	Key         Kind = 1 << iota // nobody has the key afterwards
	Owner                        // the key passes to another person
	Nodes                        // it opens fewer nodes
	Places                       // it works from fewer addresses
	Time                         // it expires earlier
	Options                      // it needs a touch or a PIN that it did not need
	Recipient                    // the person's recipient key is removed or replaced, or expires earlier
	Certificate                  // likewise the certificate for the remote API
	Permission                   // that certificate allows less

	// Limits are the ways in which a key that stays works in fewer cases on the same nodes.
	Limits = Places | Time | Options
)

// Loss is what one credential loses.
type Loss struct {
	Kind        Kind
	Fingerprint string // of an SSH key
	Person      string // who had the credential
	NextOwner   string // who has the SSH key afterwards; "": nobody
}

// Change is what people lose between two states.
type Change struct {
	Losses []Loss
	// LastLogin means that a person could log in to the master before, and none can afterwards.
	LastLogin bool
	// LastRecipient means the same for the keys that open backups and locked disks.
	LastRecipient bool
}

// Compare returns what people lose if one state follows another at that time. A node that leaves the
// cluster counts only as a place from which people log in.
func Compare(before, after *state.State, now time.Time) Change {
	return Change{
		Losses:        slices.Concat(compareKeys(before, after, now), compareOthers(before, after)),
		LastLogin:     CanAnybodyLogIn(before, now) && !CanAnybodyLogIn(after, now),
		LastRecipient: (len(before.Recipients()) > 0 && len(after.Recipients()) == 0) || (!canUnlock(after, now) && canUnlock(before, now)),
	}
}

// Revokes reports whether anybody loses any access.
func (c Change) Revokes() bool { return len(c.Losses) > 0 }

// SumTaken returns what the credentials lose that a person had before.
func (c Change) SumTaken(person string) (sum Kind) {
	for _, l := range c.Losses {
		if l.Person == person {
			sum |= l.Kind
		}
	}
	return sum
}

// SumKept returns what the SSH keys lose that a person has afterwards, whoever had them before.
func (c Change) SumKept(person string) (sum Kind) {
	for _, l := range c.Losses {
		if l.NextOwner == person {
			sum |= l.Kind &^ Owner
		}
	}
	return sum
}

// ListGuardedKeys names the kinds of keys of which the change takes the last, and which only a forced
// change may take. Without autolock, a cluster works without a recipient key.
func (c Change) ListGuardedKeys(hasAutolock bool) (kinds []string) {
	if c.LastLogin {
		kinds = append(kinds, "SSH key")
	}
	if c.LastRecipient && hasAutolock {
		kinds = append(kinds, "recipient key")
	}
	return kinds
}

// CanAnybodyLogIn reports whether any person can log in to the master at that time.
func CanAnybodyLogIn(s *state.State, at time.Time) bool {
	return slices.ContainsFunc(s.Admins, func(a state.Admin) bool { return CanLogIn(s, &a, at) })
}

// CanLogIn reports whether a person can log in to the master at that time. No scope includes the master.
// An offline node counts as a place, because its machine may still run.
func CanLogIn(s *state.State, a *state.Admin, at time.Time) bool {
	return s.LogsIn(a, at) && HasPlace(s, a)
}

// canUnlock reports whether anybody has a recipient key that has not expired, and to which something
// can be encrypted.
func canUnlock(s *state.State, now time.Time) bool {
	return slices.ContainsFunc(s.Recipients(), func(r state.Recipient) bool {
		a := s.Admin(r.Name)
		return (a == nil || !a.Expired(now)) && recipients.Try(r.Key) == nil
	})
}

// compareOthers returns the losses of recipient keys and certificates.
func compareOthers(before, after *state.State) (list []Loss) {
	for _, name := range before.AdminNames() {
		was, is := before.Admin(name), after.Admin(name)
		isShortened := was != nil && is != nil && endsEarlier(was.Until, is.Until)
		if was != nil && was.Recipient != "" && (is == nil || is.Recipient != was.Recipient || isShortened) {
			list = append(list, Loss{Kind: Recipient, Person: name})
		}
		switch had, has := before.RAPI.AdminNamed(name), after.RAPI.AdminNamed(name); {
		case had == nil:
		case has == nil || has.Digest != had.Digest || isShortened || (was == nil && is != nil && !is.Until.IsZero()):
			list = append(list, Loss{Kind: Certificate, Person: name})
		case !has.Permission.Allows(had.Permission):
			list = append(list, Loss{Kind: Permission, Person: name})
		}
	}
	return list
}

// endsEarlier compares two ends of access. The zero time stands for none.
func endsEarlier(was, is time.Time) bool { return !is.IsZero() && (was.IsZero() || is.Before(was)) }
