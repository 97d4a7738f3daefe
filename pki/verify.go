package pki

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"rolekey/cluster"
)

// Roots is the immutable set of cluster CA certificates that a node trusts. There is normally one, and
// two during a CA rotation.
type Roots struct {
	certs []*x509.Certificate
	pool  *x509.CertPool
}

// NewRoots returns a Roots that trusts the given CA certificates, which must all belong to the same
// cluster.
func NewRoots(certs ...*x509.Certificate) (*Roots, error) {
	if len(certs) == 0 || len(certs) > maxRoots {
		return nil, fmt.Errorf("make roots: %d certificates, want 1 to %d", len(certs), maxRoots)
	}
	r := &Roots{pool: x509.NewCertPool()}
	for _, c := range certs {
		if err := r.add(c); err != nil {
			return nil, fmt.Errorf("make roots: %w", err)
		}
	}
	return r, nil
}

func (r *Roots) add(c *x509.Certificate) error {
	if err := checkCA(c); err != nil {
		return err
	}
	for _, old := range r.certs {
		if old.URIs[0].String() != c.URIs[0].String() {
			return errors.New("the certificates belong to different clusters")
		}
	}
	r.certs = append(r.certs, c)
	r.pool.AddCert(dropStartDate(c))
	return nil
}

// dropStartDate returns a copy of c with a zero NotBefore, so that crypto/x509 never rejects it as not
// yet valid. Its signature still verifies, because the raw bytes are unchanged.
func dropStartDate(c *x509.Certificate) *x509.Certificate {
	undated := *c
	undated.NotBefore = time.Time{}
	return &undated
}

// ParseRoots parses CA certificates in PEM, as stored in a node's ca.pem file.
func ParseRoots(text []byte) (*Roots, error) {
	if len(text) > rootCertsBytes {
		return nil, fmt.Errorf("parse roots: over %d bytes", rootCertsBytes)
	}
	certs, err := parseCerts(text, maxRoots)
	if err != nil {
		return nil, fmt.Errorf("parse roots: %w", err)
	}
	return NewRoots(certs...)
}

// Encode returns the CA certificates in PEM, as stored in a node's ca.pem file.
func (r *Roots) Encode() []byte {
	var text []byte
	for _, c := range r.certs {
		text = append(text, EncodeCert(c.Raw)...)
	}
	return text
}

// Certificates returns the trusted CA certificates.
func (r *Roots) Certificates() []*x509.Certificate { return slices.Clone(r.certs) }

// Cluster returns the UUID of the cluster that the CAs belong to.
func (r *Roots) Cluster() cluster.UUID {
	id, _ := ClusterOf(r.certs[0]) // cannot fail, since NewRoots validated the certificate
	return id
}

// VerifyChain verifies the certificates that a peer presented and returns the peer's identity. There
// must be exactly one certificate, which must be signed by one of roots, unexpired and of the given
// kind. Errors carry CodeNoCertificate or CodeIdentityMismatch, and wrap those of crypto/x509.
//
// NotBefore is ignored in both the certificate and its CA. A start date in the future only shows that a
// clock is or was wrong, and the caller authenticates the peer by its pinned hash anyway.
func VerifyChain(roots *Roots, certs []*x509.Certificate, kind Kind, now time.Time) (Identity, error) {
	return VerifyAny(roots, certs, now, kind)
}

// VerifyAny is like VerifyChain, but accepts a certificate of any of the allowed kinds. It is for
// servers that have several kinds of clients.
func VerifyAny(roots *Roots, certs []*x509.Certificate, now time.Time, allowed ...Kind) (Identity, error) {
	id, err := VerifyPast(roots, certs, now, allowed...)
	if err == nil && id.Expired(now) {
		err = x509.CertificateInvalidError{Cert: certs[0], Reason: x509.Expired, Detail: "it expired " + id.NotAfter.UTC().Format(time.RFC3339)}
		return Identity{}, fmt.Errorf("%w: %w", cluster.Errorf(cluster.CodeNoCertificate, "verify certificate of node %s", id.Node), err)
	}
	return id, err
}

// VerifyPast is like VerifyAny, but also accepts an expired certificate. The caller decides what such a
// certificate may still be used for.
func VerifyPast(roots *Roots, certs []*x509.Certificate, now time.Time, allowed ...Kind) (Identity, error) {
	if len(certs) != 1 {
		return Identity{}, cluster.Errorf(cluster.CodeNoCertificate, "verify certificate: peer presented %d certificates, want 1", len(certs))
	}

	id, err := Identify(certs[0])
	if err != nil {
		return Identity{}, fmt.Errorf("%w: %w", cluster.Errorf(cluster.CodeIdentityMismatch, "verify certificate"), err)
	}
	if !slices.Contains(allowed, id.Kind) {
		return Identity{}, cluster.Errorf(cluster.CodeIdentityMismatch, "verify certificate: it is of kind %s, want %v", id.Kind, allowed)
	}

	at := now
	if id.Expired(now) {
		at = id.NotAfter
	}
	_, err = dropStartDate(certs[0]).Verify(x509.VerifyOptions{
		Roots:       roots.pool,
		CurrentTime: at,
		KeyUsages:   kinds[id.Kind].usages,
	})
	if err != nil {
		return Identity{}, fmt.Errorf("%w: %w", cluster.Errorf(cluster.CodeNoCertificate, "verify certificate of node %s", id.Node), err)
	}

	return id, nil
}
