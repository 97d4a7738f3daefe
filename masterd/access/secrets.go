package access

import (
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
)

// ListKnownRoots returns only those entries of the remaining-access list that concern exposed private
// keys of service CAs. It needs no reports from the nodes.
func ListKnownRoots(in Input) remaining.List {
	out := entries{}
	in.addKnownRoots(out)
	return out.list(in.indexDismissed())
}

// addKnownRoots adds an entry to out for each service CA whose key may be known to somebody who is not
// a candidate, while services may still trust that key. The severity is only Listed, because an
// unfinished key rotation must not change the exit status of a demotion.
func (in Input) addKnownRoots(out entries) {
	for _, r := range in.Rotations {
		if !r.Exposed {
			continue
		}

		out.add(accessPath{
			entryKey: entryKey{
				holder: remaining.Holder{Kind: remaining.Authority, Name: r.Authority},
				reason: remaining.KnownRoot,
				class:  remaining.RootKey,
			},
			severity:   remaining.Listed,
			credential: remaining.RootKey,
			revocation: revocation{version: in.findLastLoss(), number: r.Since.Unix()},
			detail:     "somebody who is no master candidate may know it, and " + r.SummarizeWait(),
			remedies:   r.ListRemedies(),
		})
	}
}

// findLastLoss returns the version of the newest map that revoked a node's candidate credentials.
// addKnownRoots includes it in the IDs of its entries, so that a dismissed entry reappears after
// another demotion.
func (in Input) findLastLoss() (last cluster.Version) {
	for _, k := range in.Revocations.Keys {
		isLaterLoss := k.Holder.Kind == remaining.Node && !k.Renewed && k.Version.Newer(last)
		if isLaterLoss {
			last = k.Version
		}
	}
	return last
}

// addKnownSecrets adds entries to out for the secrets, and the keys of the cluster, that a machine knows
// although it has lost its role or grant.
func (in Input) addKnownSecrets(out entries) {
	in.addExposedSecrets(out)
	in.addSecretsInUse(out)
	in.addHeldKeys(out)
}

// addExposedSecrets adds entries to out for the secrets whose current value a former master candidate knows.
func (in Input) addExposedSecrets(out entries) {
	if in.State.Grants == nil {
		return
	}

	for _, v := range in.State.Grants.Values {
		if v.Exposed.IsZero() {
			continue
		}

		f := describeKnownSecret(v.Name, v.Exposed, adviseNewValue(v.Name))
		f.detail = "a former master candidate knows it, and Rolekey replaces no secret"
		f.brief = new("")
		out.add(f)
	}
}

func adviseNewValue(secret string) finding.Remedy {
	return finding.RunInCluster("gnt-cluster secret set " + secret + " <FILE").WithCondition("to set another value")
}

func describeSecretEntry(name string) entryKey {
	return entryKey{holder: remaining.Holder{Kind: remaining.Secret, Name: name}, reason: remaining.KnownSecret, class: remaining.SecretValue}
}

// describeKnownSecret returns a record which states that a former master candidate knows the named
// secret. The caller must set the record's detail text.
//
// The ID in the list of remaining access depends only on the secret's name and on the time at which the
// secret was exposed. So if the administrator dismisses that ID, the dismissal stays valid when the
// secret gets a new value.
func describeKnownSecret(name string, exposed time.Time, remedy finding.Remedy) accessPath {
	return accessPath{
		entryKey:   describeSecretEntry(name),
		severity:   remaining.Listed,
		credential: remaining.SecretValue,
		revocation: revocation{number: exposed.UnixMilli()},
		remedies:   []finding.Remedy{remedy, adviseDismissal("or if you trust that machine")},
	}
}
