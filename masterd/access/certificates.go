package access

import (
	"slices"

	"rolekey/internal/report/finding"
	"rolekey/internal/report/remaining"
	"rolekey/internal/safetext"
	"rolekey/masterd/state"
)

// addPersonCertificates adds entries to out for people's certificates that are revoked but have not
// expired yet.
func (a *assessment) addPersonCertificates(out entries) {
	for _, c := range a.State.ListPersonCertificates() {
		isRevokedAndUnexpired := !c.Revoked.IsZero() && !a.hasPassed(c.Until)
		if isRevokedAndUnexpired {
			out.add(a.describePersonCertificate(&c))
		}
	}
}

func (a *assessment) describePersonCertificate(c *state.PersonCertificate) accessPath {
	f := accessPath{
		entryKey: entryKey{
			holder: remaining.Holder{Kind: remaining.Person, Name: c.Person},
			reason: remaining.OnlyExpires,
			class:  remaining.Certificate,
		},
		severity:   remaining.Listed,
		credential: remaining.Certificate,
		revocation: revocation{number: c.Revoked.UnixMilli()},
		until:      c.Until,
		detail: "programs that read no revocation list, such as Kubernetes, " +
			"accept the revoked certificates of grant " + c.Grant,
		remedies: []finding.Remedy{
			finding.RunInCluster("gnt-cluster renew-crypto --new-service-authorities").
				WithCondition("if you cannot wait, replace the root"),
			adviseDismissal("if all programs read the list"),
		},
	}

	switch {
	case a.State.Grants.CheckRevocable() != nil:
		f.detail = "since a recovery the nodes get no revocation lists, " +
			"so all programs may accept the certificates of grant " + c.Grant
	case c.IsAssumed():
		f.detail = "certificates of grant " + c.Grant +
			" that were issued shortly before the recovery are in no revocation list"
	}
	return f
}

// addServiceCertificates adds entries to out for service certificates that are revoked but have not
// expired yet.
func (a *assessment) addServiceCertificates(out entries) {
	for _, g := range a.Revocations.Grants {
		if a.hasPassed(g.Expires) || a.areAuthoritiesDropped(g.Roots) {
			continue
		}

		what := "revoked certificates"
		if len(g.Grants) > 0 {
			what = "the revoked certificates of grant " + safetext.JoinItems(g.Grants, maxNames, ", ")
		}

		f := accessPath{
			entryKey:   entryKey{holder: g.Holder, reason: remaining.OnlyExpires, class: remaining.Certificate},
			severity:   remaining.Listed,
			credential: remaining.Certificate,
			revocation: revocation{version: g.Version, number: g.Expires.Unix()},
			until:      g.Expires,
			detail:     "programs that do not read the newest crl.pem accept " + what,
			remedies:   []finding.Remedy{adviseDismissal("if all programs read it, or no copy of the key exists")},
		}
		if g.IsRoutine {
			f.isNotice = true
			f.qualifier = routineQualifier
		}
		out.add(f)
	}
}

// areAuthoritiesDropped reports whether roots is not empty, and the grants file names none of their CAs.
// No node receives such root certificates.
func (in Input) areAuthoritiesDropped(roots []state.IssuingRoot) bool {
	isInUse := func(r state.IssuingRoot) bool { return in.State.Grants.Authority(r.Authority) != nil }
	return len(roots) > 0 && !slices.ContainsFunc(roots, isInUse)
}
