package state

import (
	"encoding/base64"
	"maps"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/remaining"
)

// LevelRevokedRecipients is the feature level from which the command that revokes an SSH key as a login
// also removes that key wherever it is a recipient key, and from which the state has Lock.Kept.
const LevelRevokedRecipients = 14

// EndedLogin describes an SSH key that was a login, and is not one at present.
type EndedLogin struct {
	Holder  remaining.Holder // the person or node that logged in with the key
	Version cluster.Version  // version of the map that revoked the key; zero if there is no such map
}

// IdentifyLogin returns the fingerprint that a recipient key, given in its stored form, has as an SSH
// login. It returns "" if the recipient key is not an SSH key.
func IdentifyLogin(recipient string) string {
	words := strings.Fields(recipient)
	if len(words) < 2 || !strings.HasPrefix(words[0], "ssh-") {
		return ""
	}

	blob, err := base64.StdEncoding.DecodeString(words[1])
	if err != nil {
		return ""
	}
	return cluster.SSHKey{Blob: blob}.Fingerprint()
}

// IdentifyLogins returns the result of IdentifyLogin for each key in list.
func IdentifyLogins(list []Recipient) (fingerprints []string) {
	for _, r := range list {
		fingerprints = append(fingerprints, IdentifyLogin(r.Key))
	}
	return fingerprints
}

// FindRevokedLogins returns, by fingerprint, those of the given SSH keys that are revoked as logins. A
// key that is still in a person's record is not revoked, even if a scope, the allowed sources or an
// expiry leave it no login.
//
// s may have a change of people that is in no map yet. The keys that this change takes away count as
// revoked, too.
func (s *State) FindRevokedLogins(fingerprints ...string) map[string]EndedLogin {
	wanted := map[string]bool{}
	for _, f := range fingerprints {
		wanted[f] = true
	}
	delete(wanted, "")
	if len(wanted) == 0 || s.headMap == nil {
		return nil
	}

	for _, a := range s.Admins {
		for _, k := range a.SSH {
			delete(wanted, k.Fingerprint())
		}
	}
	if len(wanted) == 0 {
		return nil
	}

	found := map[string]EndedLogin{}
	for _, k := range s.ListRevocations().Keys {
		if wanted[k.Fingerprint] && k.Credential == remaining.SSHKey {
			found[k.Fingerprint] = EndedLogin{k.Holder, k.Version}
		}
	}
	for _, p := range s.headMap.ListAllPeople() {
		for _, k := range p.SSH {
			if f := k.Fingerprint(); wanted[f] {
				found[f] = EndedLogin{Holder: describePerson(p.Name)}
			}
		}
	}
	return found
}

// FindEndedLogins is like FindRevokedLogins, but also returns the keys whose end may be temporary: those
// of people whose access has expired, and those that are suspended after a recovery.
func (s *State) FindEndedLogins(now time.Time, fingerprints ...string) map[string]EndedLogin {
	found := map[string]EndedLogin{}
	add := func(fingerprint, person string) {
		if slices.Contains(fingerprints, fingerprint) {
			found[fingerprint] = EndedLogin{Holder: describePerson(person)}
		}
	}

	for _, a := range s.Admins {
		if a.Expired(now) {
			for _, k := range a.SSH {
				add(k.Fingerprint(), a.Name)
			}
		}
	}
	for _, r := range s.ListReturned() {
		if r.Kind == ReturnedSSHKey && r.IsSuspended() {
			add(r.Value, r.Name)
		}
	}

	maps.Copy(found, s.FindRevokedLogins(fingerprints...))
	return found
}

// SplitRecipients divides list into the recipient keys that are revoked as logins, and the others.
func (s *State) SplitRecipients(list []Recipient) (revoked, valid []Recipient) {
	fingerprints := IdentifyLogins(list)
	logins := s.FindRevokedLogins(fingerprints...)
	for i, r := range list {
		if _, ok := logins[fingerprints[i]]; ok {
			revoked = append(revoked, r)
		} else {
			valid = append(valid, r)
		}
	}
	return revoked, valid
}

// HasValidRecipient reports whether a registered recipient key is neither revoked as a login nor that of
// a person whose access has expired.
func (s *State) HasValidRecipient(now time.Time) bool {
	_, valid := s.SplitRecipients(s.ListRegisteredRecipients())
	return slices.ContainsFunc(valid, func(r Recipient) bool {
		a := s.Admin(r.Name)
		return a == nil || !a.Expired(now)
	})
}

// NeedsRevokedRecipients reports whether revoked recipient keys must stay registered, because no other
// key could unlock the candidates and the feature level is too low for Lock.Kept.
func (s *State) NeedsRevokedRecipients(now time.Time) bool {
	return s.FeatureLevel < LevelRevokedRecipients && s.Lock.On && !s.HasValidRecipient(now)
}

// DropRevokedRecipients returns a copy of s in which no registered recipient key is revoked as a login.
// s must be the result of a change of people or of autolock to the state before. If no valid key is left
// to unlock the candidates, the revoked keys that unlocked them before go into Lock.Kept. Below feature
// level LevelRevokedRecipients, the copy is unchanged.
func (s *State) DropRevokedRecipients(before *State, now time.Time) *State {
	next := *s
	if s.FeatureLevel < LevelRevokedRecipients {
		return &next
	}

	revoked, _ := s.SplitRecipients(s.ListRegisteredRecipients())
	if len(revoked) > 0 {
		next.Admins = slices.Clone(s.Admins)
	}
	for _, r := range revoked {
		if a := next.Admin(r.Name); a != nil {
			a.Recipient = ""
			a.Changed = now
		} else {
			next.Lock.Shared = ""
		}
	}

	needsKept := before.Lock.On && s.Lock.On && !next.HasValidRecipient(now)
	if !needsKept {
		next.Lock.Kept = nil
	} else if len(s.Lock.Kept) == 0 {
		next.Lock.Kept, _ = s.SplitRecipients(before.Recipients())
	}

	has := next.Recipients()
	losesKey := slices.ContainsFunc(before.Recipients(), func(r Recipient) bool { return !slices.Contains(has, r) })
	if losesKey && s.Lock.Generation == before.Lock.Generation {
		next.Lock.renew()
	}
	return &next
}
