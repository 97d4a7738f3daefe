package restarts

import (
	"slices"
	"time"

	"rolekey/internal/grants"
	"rolekey/masterd/state"
)

// mayLackRevocation reports whether a revocation is newer than both the start of the unit and the
// certificate that it presents. No handshake shows a revocation list, but a program loads the list
// together with its certificate.
func (s Service) mayLackRevocation(g *state.Grants) bool {
	if s.Item.Unit() == "" || s.HasStartedWith(grants.PartCRL) {
		return false
	}
	return slices.ContainsFunc(s.Item.ListAuthorities(), func(name string) bool {
		a := g.Authority(name)
		if a == nil || len(a.Revoked) == 0 {
			return false
		}
		revoked := a.LastRevoked
		if revoked.IsZero() {
			revoked = a.Updated.Add(time.Second) // it is rounded down
		}
		return !s.findPresentedIssueTime().After(revoked)
	})
}

// findPresentedIssueTime returns when the presented certificate was issued. In doubt the result is
// earlier, or zero.
func (s Service) findPresentedIssueTime() time.Time {
	files := s.findFiles()
	issued := s.Node.Issued
	switch {
	case s.JudgePresented() != PresentsCurrent || s.Item.Certificate == nil || issued == nil:
		return time.Time{}
	case s.Node.FindIssue(s.Item.Name, files.Presented) == issued.Number:
		return issued.Time
	case files.Outdated || files.Ends.IsZero(): // its lifetime may differ from that of the grant
		return time.Time{}
	}
	return files.Ends.Add(-s.Item.Certificate.Lifetime())
}

// describeRevocationProof says what would confirm that the service has loaded the last revocation.
func (s Service) describeRevocationProof() string {
	if s.Item.Reload != "" && s.JudgePresented() == PresentsCurrent {
		return "to test that: gnt-cluster grants renew " + s.Item.Name
	}
	return "only its next start confirms that"
}
