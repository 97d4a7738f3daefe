package services

import (
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"rolekey/internal/grants"
	"rolekey/pki"
)

// Check checks a certificate before a service gets it: the root signed it, it belongs to the
// key, it has exactly the names and uses of the request, and it is valid now and for as long
// as the request says. A node does not know the serial number: if it is zero, any is right.
func Check(cert, root []byte, key crypto.PublicKey, q Request, now time.Time) error {
	issuer, err := parseRoot(root)
	if err != nil {
		return err
	}
	c, err := x509.ParseCertificate(cert)
	if err != nil {
		return fmt.Errorf("check certificate: %w", err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(issuer)
	if _, err := c.Verify(x509.VerifyOptions{Roots: pool, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}); err != nil {
		return fmt.Errorf("check certificate: %w", err)
	}
	if own, ok := key.(interface{ Equal(crypto.PublicKey) bool }); !ok || !own.Equal(c.PublicKey) {
		return errors.New("check certificate: it does not belong to the private key")
	}
	return q.matches(c, issuer)
}

// matches compares the content of a certificate with the request.
func (q *Request) matches(c, issuer *x509.Certificate) error {
	uses, err := q.usages()
	if err != nil {
		return fmt.Errorf("check certificate: %w", err)
	}

	switch {
	case c.IsCA:
		return errors.New("check certificate: it is that of an authority")
	case q.Serial != (grants.Serial{}) && c.SerialNumber.Cmp(q.Serial.Int()) != 0:
		return errors.New("check certificate: it has another serial number")
	case !slices.Equal(c.DNSNames, q.DNS), !slices.EqualFunc(c.IPAddresses, ipsOf(q.Addresses), net.IP.Equal),
		len(c.EmailAddresses)+len(c.URIs) > 0:
		return errors.New("check certificate: it has other names")
	case c.Subject.CommonName != q.commonName(), !slices.Equal(c.Subject.Organization, q.listOrganizations()):
		return errors.New("check certificate: it has another subject")
	case !slices.Equal(c.ExtKeyUsage, uses), len(c.UnknownExtKeyUsage) > 0:
		return errors.New("check certificate: it is for another use")
	}

	// Another release may backdate by another time, up to twice as long.
	life := c.NotAfter.Sub(c.NotBefore)
	if life > q.Lifetime+2*backdate || (life < q.Lifetime && !c.NotAfter.Equal(issuer.NotAfter)) {
		return fmt.Errorf("check certificate: it is valid for %s instead of %s", life, q.Lifetime)
	}

	return nil
}

// RenewAt returns when to renew a certificate: after two thirds of its lifetime, or up to a
// twentieth of the lifetime earlier. How much earlier follows from the certificate. So nodes
// that were admitted together do not renew together, and a restart does not change the date.
func RenewAt(cert *x509.Certificate) time.Time {
	return pki.RenewAt(cert.NotBefore.Add(backdate), cert.NotAfter, pki.DigestOf(cert))
}

// renewAhead is the part of the lifetime by which RenewAt differs between certificates that were
// issued together.
const renewAhead = 20

// RenewWith returns from when on a certificate is renewed if its node must ask for another one
// anyway. So all that were issued together are renewed together, by one commit.
func RenewWith(cert *x509.Certificate) time.Time {
	return RenewAt(cert).Add(-cert.NotAfter.Sub(cert.NotBefore) / renewAhead)
}
