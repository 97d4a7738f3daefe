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

// Check verifies a DER certificate before the certificate is handed to a service. The certificate must
// be signed by the given root certificate, contain the given public key, and be valid at the given
// time. It must also have the names, key usages and lifetime that q specifies. If q.Serial is zero, any
// serial number is accepted, because nodes do not know the number in advance.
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

// matches returns an error unless the contents of certificate c are what q requests.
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

	// Allow NotBefore to be backdated by up to twice the usual amount, because the issuer may run
	// another release that uses a different amount.
	life := c.NotAfter.Sub(c.NotBefore)
	if life > q.Lifetime+2*backdate || (life < q.Lifetime && !c.NotAfter.Equal(issuer.NotAfter)) {
		return fmt.Errorf("check certificate: it is valid for %s instead of %s", life, q.Lifetime)
	}

	return nil
}

// RenewAt returns when to renew cert: after two thirds of its lifetime, minus a jitter of up to a
// twentieth of the lifetime. The jitter is derived from the certificate's hash, so nodes that joined
// together do not renew together, and a restart does not change the result.
func RenewAt(cert *x509.Certificate) time.Time {
	return pki.RenewAt(cert.NotBefore.Add(backdate), cert.NotAfter, pki.DigestOf(cert))
}

// renewAhead determines how early a certificate may be renewed: by up to 1/renewAhead of its lifetime.
// This margin equals the maximum jitter in RenewAt, so certificates that were issued together can be
// renewed together.
const renewAhead = 20

// RenewWith returns the time from which cert may be renewed ahead of schedule. From this time on, a
// node that has to request another certificate renews cert too. This way, certificates that were issued
// together are renewed together, in a single raft commit.
func RenewWith(cert *x509.Certificate) time.Time {
	return RenewAt(cert).Add(-cert.NotAfter.Sub(cert.NotBefore) / renewAhead)
}
