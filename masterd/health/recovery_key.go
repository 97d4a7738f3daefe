package health

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/readiness"
	"rolekey/masterd/state"
)

func assessRecoveryKey(s *state.State, now time.Time) readiness.RecoveryKey {
	if len(s.Recovery.Keys) == 0 {
		return readiness.RecoveryKey{State: readiness.None}
	}
	recorded := s.ListRecoveryRecipients()
	if len(recorded) == 0 {
		return readiness.RecoveryKey{State: readiness.Unknown}
	}

	k := readiness.RecoveryKey{State: readiness.Current}
	owners := map[string]string{}
	for _, a := range s.Admins {
		for _, fingerprint := range a.ListFingerprints() {
			if !a.Expired(now) {
				owners[fingerprint] = a.Name
			}
		}
	}

	var fingerprints []string
	for _, to := range recorded {
		fingerprints = append(fingerprints, to.Fingerprint)
	}
	ended := s.FindEndedLogins(now, fingerprints...)

	for _, to := range recorded {
		r := readiness.Recipient{Fingerprint: to.Fingerprint, Person: owners[to.Fingerprint]}
		if login, ok := ended[to.Fingerprint]; ok {
			r.Person = login.Holder.Name
			r.Revoked = true
		} else if r.Person == "" && to.Person != "" {
			r.Person = to.Person
			r.Revoked = true
		}

		if r.Revoked {
			k.State = readiness.Outdated
		}
		k.Recipients = append(k.Recipients, r)
	}
	return k
}

const newRecoveryKey = "gnt-cluster recovery-key new --recovery-recipient KEY"

// AdviseNewRecoveryKey returns the command that replaces the recovery key.
func AdviseNewRecoveryKey(s *state.State) finding.Remedy {
	return finding.RunOnNode(s.NameOf(s.Master), newRecoveryKey+" --recovery-key FILE --identity FILE")
}

func listRecoveryNotices(s *state.State, k readiness.RecoveryKey) finding.List {
	switch k.State {
	case readiness.None:
		return finding.List{makeNotice("no-recovery-key", nil, "the cluster has no recovery key", finding.RunOnNode(s.NameOf(s.Master), newRecoveryKey))}
	case readiness.Unknown:
		replace := AdviseNewRecoveryKey(s).WithCondition("to replace it")
		return finding.List{makeNotice(readiness.CodeRecipientsUnknown, nil, "it is unknown who can open the recovery key", replace)}
	case readiness.Outdated:
		return finding.List{describeRevokedRecipients(s, k, "a revoked key")}
	}
	return nil
}

// describeRevokedRecipients returns a notice that revoked keys can decrypt the recovery key. The notice
// lists the owners of the revoked keys, and states whether any other key can decrypt the recovery key.
// The parameter what is the phrase to use for a revoked key in the notice.
func describeRevokedRecipients(s *state.State, k readiness.RecoveryKey, what string) finding.Finding {
	var about []finding.Subject
	for _, r := range k.Recipients {
		if r.Revoked {
			about = append(about, finding.Subject{Kind: finding.KindPerson, Name: r.Person, Detail: r.Fingerprint})
		}
	}
	others, condition := "so can another key", "to replace the recovery key"
	if len(about) == len(k.Recipients) {
		others = "no other key can"
		condition += ", which needs that private key once more"
	}
	return makeNotice("recovery-recipient-revoked", about, what+" can open the recovery key, and "+others, AdviseNewRecoveryKey(s).WithCondition(condition))
}

// WarnOfRecoveryKey compares two states to find the keys that are revoked or get an earlier expiry. It
// returns an advisory finding if one of those keys can decrypt the recovery key. If it is unknown
// whether they can, it returns a notice that says so.
func WarnOfRecoveryKey(before, after *state.State, now time.Time) finding.List {
	k := assessRecoveryKey(after, now)
	ending := listEndingKeys(before, after)
	if k.State == readiness.Unknown && len(ending) > 0 {
		return finding.List{makeNotice(readiness.CodeRecipientsUnknown, nil, "it is unknown whether a key that loses its access can open the recovery key",
			AdviseNewRecoveryKey(after).WithCondition("if it can"))}
	}

	isAffected := false
	for i, r := range k.Recipients {
		if person, ok := ending[r.Fingerprint]; ok {
			k.Recipients[i].Person = person
			k.Recipients[i].Revoked = true
			isAffected = true
		}
	}
	if !isAffected {
		return nil
	}

	f := describeRevokedRecipients(after, k, "a key that loses its access")
	f.Severity = finding.Warning
	return finding.List{f}
}

// listEndingKeys compares two states, and returns the keys that are removed or get an earlier expiry.
// The result maps each key's fingerprint to its owner. A key that merely moves to another person is not
// included.
func listEndingKeys(before, after *state.State) map[string]string {
	ending := map[string]string{}
	for _, was := range before.Admins {
		lost := state.Admin{SSH: slices.Clone(was.SSH), Recipient: was.Recipient}
		for _, is := range after.Admins {
			if endsSooner := !is.Until.IsZero() && (was.Until.IsZero() || is.Until.Before(was.Until)); endsSooner {
				continue
			}
			lost.SSH = slices.DeleteFunc(lost.SSH, func(k cluster.SSHKey) bool { return slices.ContainsFunc(is.SSH, k.Equal) })
			if is.Recipient == was.Recipient || (is.Name == was.Name && haveSameRecipient(was, is)) {
				lost.Recipient = ""
			}
		}

		for _, fingerprint := range lost.ListFingerprints() {
			ending[fingerprint] = was.Name
		}
	}
	return ending
}

// haveSameRecipient reports whether a and b have the same recipient key. It compares fingerprints,
// because the text of an OpenPGP key changes when its expiry date does.
func haveSameRecipient(a, b state.Admin) bool {
	a.SSH, b.SSH = nil, nil
	return slices.Equal(a.ListFingerprints(), b.ListFingerprints())
}
