package restarts

import (
	"slices"
	"time"

	"rolekey/internal/grants"
	"rolekey/masterd/state"
)

// mayLackRevocation reports whether the service may be using an outdated certificate revocation list.
//
// Two things show that the service has loaded the latest revocation: the unit started after the
// revocation, or the service presents a certificate that was issued after it. A TLS handshake does not
// reveal the list itself, but a program loads the list together with its certificate.
func (s Service) mayLackRevocation(g *state.Grants) bool {
	if s.Item.Unit() == "" || s.HasStartedWith(grants.PartCRL) || s.VerifiesNoPeer() {
		return false
	}

	return slices.ContainsFunc(s.Item.ListAuthorities(), func(name string) bool {
		a := g.Authority(name)
		if a == nil || len(a.Revoked) == 0 {
			return false
		}

		revoked := a.LastRevoked
		if revoked.IsZero() {
			revoked = a.Updated.Add(time.Second) // add a second because Updated is rounded down
		}
		return !s.findPresentedIssueTime().After(revoked)
	})
}

// findPresentedIssueTime returns the issue time of the certificate that the service presents. If the
// time is uncertain, it returns an earlier time or the zero time.
func (s Service) findPresentedIssueTime() time.Time {
	files := s.findFiles()
	issued := s.Node.Issued
	switch {
	case s.JudgePresented() != PresentsCurrent || s.Item.Certificate == nil || issued == nil:
		return time.Time{}
	case s.Node.FindIssue(s.Item.Name, files.Presented) == issued.Number:
		return issued.Time
	case files.Outdated || files.Ends.IsZero():
		// The issue time cannot be derived from the expiry, which is unknown or may be based on a
		// lifetime that the grant no longer specifies.
		return time.Time{}
	}
	return files.Ends.Add(-s.Item.Certificate.Lifetime())
}

// describeRevocationProof returns a hint on how to confirm that the service has loaded the latest
// revocation list.
func (s Service) describeRevocationProof() string {
	if s.Item.Reload != "" && s.JudgePresented() == PresentsCurrent {
		return "to test that: gnt-cluster grants renew " + s.Item.Name
	}
	return "only its next start confirms that"
}
