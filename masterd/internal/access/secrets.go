package access

import (
	"time"

	"rolekey/cluster"
	"rolekey/internal/finding"
	"rolekey/internal/remaining"
)

// ListKnownRoots returns the part of the list that is about the roots of authorities. It needs no
// reports of nodes.
func ListKnownRoots(in Input) remaining.List {
	out := entries{}
	in.addKnownRoots(out)
	return out.list(in.indexDismissed())
}

// addKnownRoots lists the authorities whose services may accept a root that an outsider can sign
// with. The entries are Listed, because a rotation changes no exit code of a demotion.
func (in Input) addKnownRoots(out entries) {
	for _, r := range in.Rotations {
		if !r.Exposed {
			continue
		}
		out.add(exposure{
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

// findLastLoss returns the newest map that took a node's certificate away. So a further demotion
// brings a dismissed entry back.
func (in Input) findLastLoss() (last cluster.Version) {
	for _, k := range in.Revocations.Keys {
		isLaterLoss := k.Holder.Kind == remaining.Node && !k.Renewed && k.Version.Newer(last)
		if isLaterLoss {
			last = k.Version
		}
	}
	return last
}

// addKnownSecrets lists the secrets that a former candidate knows.
func (in Input) addKnownSecrets(out entries) {
	if in.State.Grants == nil {
		return
	}

	for _, v := range in.State.Grants.Values {
		if v.Exposed.IsZero() {
			continue
		}

		remedy := finding.RunInCluster("gnt-cluster secret set " + v.Name + " <FILE").WithCondition("to set another value")
		f := describeKnownSecret(v.Name, v.Exposed, remedy)
		f.detail = "a former master candidate knows it, and Rolekey replaces no secret"
		f.brief = new("")
		out.add(f)
	}
	in.addSecretsInUse(out)
}

// describeKnownSecret returns an exposure without a text. The entry's ID depends only on the name and
// the time of the exposure, so it stays the same when the secret gets a new value, and a dismissal holds.
func describeKnownSecret(name string, exposed time.Time, remedy finding.Remedy) exposure {
	return exposure{
		entryKey: entryKey{
			holder: remaining.Holder{Kind: remaining.Secret, Name: name},
			reason: remaining.KnownSecret,
			class:  remaining.SecretValue,
		},
		severity:   remaining.Listed,
		credential: remaining.SecretValue,
		revocation: revocation{number: exposed.UnixMilli()},
		remedies:   []finding.Remedy{remedy, adviseDismissal("or if you trust that machine")},
	}
}
