package access

import (
	"slices"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
)

// addRevokedRecipients adds an entry to out for each SSH key that is no login any more, but to which the
// candidates still encrypt their lock keys. While the master is parked below feature level
// state.LevelRevokedRecipients, a candidate that is too old may also encrypt backups to such a key.
func (a *assessment) addRevokedRecipients(out entries) {
	s := a.State
	if !s.Lock.On && s.FeatureLevel >= state.LevelRevokedRecipients {
		return
	}

	list := s.Recipients()
	fingerprints := state.IdentifyLogins(list)
	ended := s.FindEndedLogins(a.Now, fingerprints...)
	revoked, _ := s.SplitRecipients(list)

	for i, r := range list {
		login, hasEnded := ended[fingerprints[i]]
		isRevoked := slices.Contains(revoked, r)
		// The master removes the own key of a person whose access has expired, and addReturned lists the
		// own key that a recovery has given back.
		isListedElsewhere := !isRevoked && login.Holder.Name == r.Name
		isKept := slices.Contains(s.Lock.Kept, r)
		if !isKept && (!hasEnded || isListedElsewhere) {
			continue
		}

		// A kept key may be a login again, or the record of its revocation may have been dropped.
		if !hasEnded {
			login.Holder = remaining.Holder{Kind: remaining.Person, Name: r.Name}
			if r.Name == state.SharedRecipient {
				login.Holder = remaining.UnlockKey
			}
		}

		f := accessPath{
			entryKey:   entryKey{holder: login.Holder, reason: remaining.StillRecipient, class: remaining.RecipientKey, qualifier: fingerprints[i]},
			severity:   remaining.Waiting,
			credential: remaining.RecipientKey,
			keys:       []string{fingerprints[i]},
			revocation: revocation{version: login.Version},
		}
		a.explainRecipient(&f, r, isRevoked)
		out.add(f)
	}
}

// explainRecipient sets the text and the remedies of f, which is about the recipient r. isRevoked is
// false if the login with r's key has only expired or is suspended.
func (a *assessment) explainRecipient(f *accessPath, r state.Recipient, isRevoked bool) {
	newUnlockKey := finding.RunInCluster("gnt-cluster unlock-key new")
	if slices.Contains(a.State.Lock.Kept, r) || (isRevoked && a.State.NeedsRevokedRecipients(a.Now)) {
		f.detail = "the key still unlocks the master candidates, because no other key could"
		f.remedies = []finding.Remedy{
			finding.RunInCluster("gnt-cluster admin modify NAME --recipient KEY").WithCondition("to let a person unlock them with another key"),
			newUnlockKey.WithCondition("or"),
		}
		return
	}

	if r.Name == state.SharedRecipient {
		f.detail = "the key is the cluster's unlock key"
		f.remedies = []finding.Remedy{newUnlockKey}
	} else {
		f.detail = "the key is the recipient key of " + r.Name
		f.people = []string{r.Name}
		f.remedies = []finding.Remedy{finding.RunInCluster("gnt-cluster admin modify " + r.Name + " --recipient KEY")}
	}
	if isRevoked {
		f.detail += ", until the master removes it within about a minute"
	}
}
