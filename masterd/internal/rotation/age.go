package rotation

import (
	"crypto/x509"
	"slices"
	"time"

	"rolekey/internal/clocks"
	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/pki/services"
)

// expiryMargin is how long before the end of the root that issues a rotation stops waiting.
const expiryMargin = 30 * 24 * time.Hour

// limitNow returns the date by which roots and certificates count as old or expired. A clock that
// jumps ahead must neither replace a root nor drop one.
func (in *Input) limitNow() time.Time { return in.State.LimitDate(in.Now) }

// MakeRoot makes a root for an authority. From clocks.Level on, it is valid since 1970, so that it
// stays valid if the clock was ahead. Older releases would take such a root for an old one.
func MakeRoot(s *state.State, authority string, now time.Time) (*services.Root, error) {
	if s.FeatureLevel < clocks.Level {
		return services.NewRoot(authority, s.Cluster.Name, now)
	}
	if now.Before(s.Running.Date) { // a clock that is behind must not shorten its life
		now = s.Running.Date
	}
	return services.NewRootFrom(authority, s.Cluster.Name, time.Date(1970, 1, 2, 0, 0, 0, 0, time.UTC), now)
}

// readLife returns when a root was made and when it ends. ok is false if it cannot be read.
func readLife(r *state.GrantRoot) (made, ends time.Time, ok bool) {
	cert, err := x509.ParseCertificate(r.Cert)
	if err != nil {
		return made, ends, false
	}
	return cert.NotAfter.Add(-grants.LifetimeCA), cert.NotAfter, true
}

// isOld reports whether two thirds of the life of a root are over.
func isOld(r *state.GrantRoot, now time.Time) bool {
	cert, err := x509.ParseCertificate(r.Cert)
	return err == nil && !now.Before(pki.RenewAt(cert.NotAfter.Add(-grants.LifetimeCA), cert.NotAfter, pki.DigestOf(cert)))
}

// isExpiring reports whether the root that issues would end if the phase waited longer. A next root
// that came late still gets half of the time that was left.
func (c *course) isExpiring() bool {
	_, ends, ok := readLife(&c.Roots[0])
	margin := expiryMargin
	if c.Next {
		made, _, _ := readLife(c.NewestRoot())
		margin = min(margin, max(0, ends.Sub(made)/2))
	}
	return ok && (c.Next || !c.HasRoom()) && !c.in.limitNow().Before(ends.Add(-margin))
}

// haveFormerRootsEnded reports whether the former roots themselves have expired.
func (c *course) haveFormerRootsEnded() bool {
	return !slices.ContainsFunc(c.Roots[1:], func(r state.GrantRoot) bool {
		_, ends, ok := readLife(&r)
		return !ok || c.in.limitNow().Before(ends)
	})
}

// haveFormerCertificatesEnded reports whether all that the former roots issued to nodes has expired.
func (c *course) haveFormerCertificatesEnded() bool {
	return !slices.ContainsFunc(c.Roots[1:], func(r state.GrantRoot) bool { return r.Ends.IsZero() || c.in.limitNow().Before(r.Ends) })
}
