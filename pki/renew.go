package pki

import (
	"crypto/x509"
	"encoding/binary"
	"time"

	"rolekey/cluster"
)

// renewSpread controls the jitter of certificate renewals: they are spread over 1/renewSpread of the
// certificate's lifetime.
const renewSpread = 20

// RenewAt returns when to renew a certificate: after two thirds of its lifetime, minus a jitter of up
// to a twentieth of the lifetime. At least a third of the lifetime therefore remains.
//
// The argument seed is the certificate's digest, and determines the jitter. So nodes that joined
// together do not renew together, and a restart does not change the result.
func RenewAt(notBefore, notAfter time.Time, seed cluster.Digest) time.Time {
	life := notAfter.Sub(notBefore)
	if life <= 0 {
		return notBefore
	}
	due := notBefore.Add(life / 3 * 2)
	spread := uint64(life / renewSpread)
	if spread == 0 {
		return due
	}
	// A 64-bit hash modulo spread is uniform enough for jitter.
	return due.Add(-time.Duration(binary.BigEndian.Uint64(seed[:8]) % spread))
}

// RenewAt returns when this certificate is to be renewed.
func (id Identity) RenewAt() time.Time { return RenewAt(id.NotBefore, id.NotAfter, id.Digest) }

// Expired reports whether the certificate has expired at time now.
func (id Identity) Expired(now time.Time) bool { return now.After(id.NotAfter) }

// Expired reports whether the DER certificate has expired at time now. It returns false if der is not a
// well-formed certificate of a node or master candidate.
func Expired(der []byte, now time.Time) bool {
	cert, err := ParseCertDER(der)
	if err != nil {
		return false
	}
	id, err := Identify(cert)
	return err == nil && id.Expired(now)
}

// Lapsed reports whether the certificate expired more than Grace ago, so that the node cannot use it to
// request a new one.
func (id Identity) Lapsed(now time.Time) bool { return now.After(id.NotAfter.Add(Grace)) }

// IssuedAt returns when a certificate was issued, by the clock of the issuer.
func IssuedAt(cert *x509.Certificate) time.Time { return cert.NotBefore.Add(backdate) }

// Issued returns when this certificate was issued, by the clock of the issuer.
func (id Identity) Issued() time.Time { return id.NotBefore.Add(backdate) }
