package rotation

import (
	"crypto/x509"
	"slices"
	"time"

	"rolekey/internal/grants"
	"rolekey/masterd/state"
	"rolekey/pki/services"
)

// expiryMargin is how long before the end of the root that issues a rotation stops waiting.
const expiryMargin = 30 * 24 * time.Hour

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
	return err == nil && !now.Before(services.RenewAt(cert))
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
	return ok && (c.Next || !c.HasRoom()) && !c.in.Now.Before(ends.Add(-margin))
}

// haveFormerRootsEnded reports whether the former roots themselves have expired.
func (c *course) haveFormerRootsEnded() bool {
	return !slices.ContainsFunc(c.Roots[1:], func(r state.GrantRoot) bool {
		_, ends, ok := readLife(&r)
		return !ok || c.in.Now.Before(ends)
	})
}

// haveFormerCertificatesEnded reports whether all that the former roots issued to nodes has expired.
func (c *course) haveFormerCertificatesEnded() bool {
	return !slices.ContainsFunc(c.Roots[1:], func(r state.GrantRoot) bool { return r.Ends.IsZero() || c.in.Now.Before(r.Ends) })
}
