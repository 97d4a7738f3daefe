package rotation

import (
	"crypto/x509"
	"slices"
	"time"

	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/pki/services"
)

// expiryMargin is how long before the issuing root certificate expires a rotation stops waiting for the
// services and advances anyway.
const expiryMargin = 30 * 24 * time.Hour

// plausibleNow returns the time to use when checking whether certificates are old or expired: in.Now,
// capped at a plausible date. The cap keeps a clock that jumps ahead from causing a root certificate to
// be replaced or dropped.
func (in *Input) plausibleNow() time.Time { return in.State.LimitDate(in.Now) }

// MakeRoot creates a root certificate and key for a service CA. The certificate is valid from 1970,
// so that it is usable even if the clock was ahead.
func MakeRoot(s *state.State, authority string, now time.Time) (*services.Root, error) {
	if now.Before(s.Running.Date) { // do not let a clock that is behind shorten the certificate's lifetime
		now = s.Running.Date
	}
	return services.NewRootFrom(authority, s.Cluster.Name, time.Date(1970, 1, 2, 0, 0, 0, 0, time.UTC), now)
}

// readValidity returns the creation and expiry times of a root certificate. ok is false if the certificate
// cannot be parsed.
func readValidity(r *state.GrantRoot) (made, ends time.Time, ok bool) {
	cert, err := x509.ParseCertificate(r.Cert)
	if err != nil {
		return made, ends, false
	}
	return cert.NotAfter.Add(-grants.LifetimeCA), cert.NotAfter, true
}

// isOld reports whether two thirds of a root certificate's lifetime have passed.
func isOld(r *state.GrantRoot, now time.Time) bool {
	cert, err := x509.ParseCertificate(r.Cert)
	return err == nil && !now.Before(pki.RenewAt(cert.NotAfter.Add(-grants.LifetimeCA), cert.NotAfter, pki.DigestOf(cert)))
}

// isExpiring reports whether the issuing root certificate expires so soon that the rotation must stop
// waiting for the services. The deadline is normally expiryMargin before the expiry. If the next root
// certificate was created late, the deadline is halfway between that creation and the expiry.
func (c *caRotation) isExpiring() bool {
	_, ends, ok := readValidity(&c.Roots[0])
	margin := expiryMargin
	if c.Next {
		made, _, _ := readValidity(c.NewestRoot())
		margin = min(margin, max(0, ends.Sub(made)/2))
	}
	return ok && (c.Next || !c.HasRoom()) && !c.in.plausibleNow().Before(ends.Add(-margin))
}

// haveFormerRootsEnded reports whether all of the CA's previous root certificates have expired.
func (c *caRotation) haveFormerRootsEnded() bool {
	return !slices.ContainsFunc(c.Roots[1:], func(r state.GrantRoot) bool {
		_, ends, ok := readValidity(&r)
		return !ok || c.in.plausibleNow().Before(ends)
	})
}

// haveFormerCertificatesEnded reports whether all certificates that the CA's previous roots issued to
// nodes have expired.
func (c *caRotation) haveFormerCertificatesEnded() bool {
	return !slices.ContainsFunc(c.Roots[1:], func(r state.GrantRoot) bool { return r.Expires.IsZero() || c.in.plausibleNow().Before(r.Expires) })
}
