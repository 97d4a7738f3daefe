package services

import (
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"rolekey/internal/grants"
	"rolekey/pki/services"
)

// errDates marks a certificate or list whose dates do not fit this node's clock.
var errDates = errors.New("this node's clock shows")

// maxStepBack is how far the clock may be set back before the files are checked again.
const maxStepBack = time.Minute

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

func describeDates(cert *x509.Certificate, now time.Time) error {
	return fmt.Errorf("it is valid from %s to %s, and %w %s", formatTime(cert.NotBefore), formatTime(cert.NotAfter), errDates, formatTime(now))
}

// checkDates fails unless the certificate is valid at that time.
func (p *pair) checkDates(now time.Time) error {
	switch {
	case now.Before(p.cert.NotBefore):
		return fmt.Errorf("the certificate is not yet valid: %w", describeDates(p.cert, now))
	case now.After(p.cert.NotAfter):
		return fmt.Errorf("the certificate has expired: %w", describeDates(p.cert, now))
	}
	return nil
}

// checkFresh refuses a new certificate that is due. Unless a service waits, it also refuses one of
// which half is over: a node whose clock is ahead would renew and reload again and again.
func (p *pair) checkFresh(now time.Time, urgent bool) error {
	issued := p.cert.NotBefore.Add(grants.Backdate)
	isHalfOver := now.Sub(issued) > p.cert.NotAfter.Sub(now)
	if !now.Before(services.RenewAt(p.cert)) || (isHalfOver && !urgent) {
		return fmt.Errorf("it would have to be renewed too soon: %w", describeDates(p.cert, now))
	}
	return nil
}

// markPostdated adds errDates to the failure of a request if a certificate in use begins in the future.
// The master replaces that as soon as the clocks agree, so the request is repeated after each beacon.
func (f *Follower) markPostdated(err error, due []*grants.Item) error {
	now := f.cfg.Now()
	for _, i := range due {
		files, _ := f.cfg.Files.Files(i.Name) // a disk that fails is reported by the turns
		if certs := parseCertificates(files[grants.CertFile]); len(certs) > 0 && now.Before(certs[0].NotBefore) {
			return fmt.Errorf("%w; %w %s", err, errDates, formatTime(now))
		}
	}
	return err
}

// checkFileDates fails if the certificate of a grant, or one of its revocation lists, is not valid now.
func (f *Follower) checkFileDates(k *known, i *grants.Item) error {
	now := f.cfg.Now()
	if i.Certificate != nil {
		files, _ := f.cfg.Files.Files(i.Name) // a disk that fails is reported by the turns
		if certs := parseCertificates(files[grants.CertFile]); len(certs) > 0 {
			if err := (&pair{cert: certs[0]}).checkDates(now); err != nil {
				return err
			}
		}
	}
	for _, name := range i.ListAuthorities() {
		if a := k.Trust.Authority(name); a != nil && a.Revoked.Updated.Sub(now) > grants.Backdate {
			return fmt.Errorf("the revocation list of authority %s is not yet valid: it was made at %s, and %w %s",
				name, formatTime(a.Revoked.Updated), errDates, formatTime(now))
		}
	}
	return nil
}
