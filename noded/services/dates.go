package services

import (
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"rolekey/candmap/clocks"
	"rolekey/internal/grants"
	"rolekey/pki/services"
)

// errDates is wrapped by errors about a certificate or CRL whose validity period does not fit this
// node's clock. In the message, its text is followed by the current time.
var errDates = errors.New("this node's clock shows")

// maxStepBack is how far the clock may be set back before the files are checked again.
const maxStepBack = time.Minute

func describeDates(cert *x509.Certificate, now time.Time) error {
	return fmt.Errorf("it is valid from %s to %s, and %w %s", clocks.FormatTime(cert.NotBefore), clocks.FormatTime(cert.NotAfter), errDates, clocks.FormatTime(now))
}

// checkDates returns an error if the certificate is not yet valid or has expired at the time now.
func (p *pair) checkDates(now time.Time) error {
	switch {
	case now.Before(p.cert.NotBefore):
		return fmt.Errorf("the certificate is not yet valid: %w", describeDates(p.cert, now))
	case now.After(p.cert.NotAfter):
		return fmt.Errorf("the certificate has expired: %w", describeDates(p.cert, now))
	}
	return nil
}

// checkFresh rejects a newly issued certificate that is already due for renewal. It also rejects a
// certificate that is past half of its lifetime, unless a service is waiting for files (the argument
// urgent). Without these checks, a node whose clock is ahead would renew certificates and reload
// services over and over.
func (p *pair) checkFresh(now time.Time, urgent bool) error {
	issued := p.cert.NotBefore.Add(grants.Backdate)
	isHalfOver := now.Sub(issued) > p.cert.NotAfter.Sub(now)
	if !now.Before(services.RenewAt(p.cert)) || (isHalfOver && !urgent) {
		return fmt.Errorf("it would have to be renewed too soon: %w", describeDates(p.cert, now))
	}
	return nil
}

// markPostdated takes the error of a certificate request for the given grants. If one of their
// installed certificates is not valid yet, it adds errDates to the error. errDates makes Run retry
// after each beacon. That is worthwhile because the master replaces such a certificate as soon as the
// master's clock and this node's clock agree.
func (f *Follower) markPostdated(err error, due []*grants.Item) error {
	now := f.cfg.Now()
	for _, i := range due {
		files, _ := f.cfg.Files.Files(i.Name) // disk errors are reported by updateFiles
		if certs := parseCertificates(files[grants.CertFile]); len(certs) > 0 && now.Before(certs[0].NotBefore) {
			return fmt.Errorf("%w; %w %s", err, errDates, clocks.FormatTime(now))
		}
	}
	return err
}

// checkFileDates returns an error if the installed certificate of the grant i is outside its validity
// period, or if one of the grant's CRLs is not valid yet. certificate is the content of cert.pem.
func (f *Follower) checkFileDates(k *known, i *grants.Item, certificate []byte) error {
	now := f.cfg.Now()
	if i.Certificate != nil {
		if certs := parseCertificates(certificate); len(certs) > 0 {
			if err := (&pair{cert: certs[0]}).checkDates(now); err != nil {
				return err
			}
		}
	}

	for _, name := range i.ListAuthorities() {
		if a := k.Trust.Authority(name); a != nil && a.Revoked.Updated.Sub(now) > grants.Backdate {
			return fmt.Errorf("the revocation list of authority %s is not yet valid: it was made at %s, and %w %s",
				name, clocks.FormatTime(a.Revoked.Updated), errDates, clocks.FormatTime(now))
		}
	}
	return nil
}
