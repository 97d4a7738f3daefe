package services

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"errors"
	"fmt"
	"math/big"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/pki"
)

const backdate = grants.Backdate

const (
	organization  = "Rolekey"
	maxNamePart   = 64 // characters in each part of a subject (X.520)
	keyIDBytes    = 20
	shortIDBytes  = 4
	shortIDLength = 1 + 2*shortIDBytes
)

// Root is a certificate of an authority, with its key. Its key is never printed.
type Root struct {
	Cert *x509.Certificate
	key  func() crypto.Signer // a closure, because package fmt prints what fields contain
}

// Format implements fmt.Formatter for every verb.
func (Root) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte("Root([redacted])")) }

// NewRoot makes a root for an authority of a cluster, with a new key.
func NewRoot(authority string, of cluster.Name, now time.Time) (*Root, error) {
	return NewRootFrom(authority, of, now.Add(-backdate), now)
}

// NewRootFrom is NewRoot for a root that is valid from a given time.
func NewRootFrom(authority string, of cluster.Name, from, now time.Time) (*Root, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("make root of authority %q: %w", authority, err)
	}
	id, err := keyID(key.Public())
	if err != nil {
		return nil, err
	}

	subject := pkix.Name{
		Organization:       []string{organization},
		OrganizationalUnit: []string{fit(string(of), maxNamePart)},
		CommonName:         fit(authority, maxNamePart-shortIDLength) + " " + hex.EncodeToString(id[:shortIDBytes]),
	}
	tmpl := &x509.Certificate{
		SerialNumber:          new(big.Int).SetBytes(append([]byte{0x40}, id[:15]...)),
		Subject:               subject,
		SubjectKeyId:          id,
		NotBefore:             from,
		NotAfter:              now.Add(grants.LifetimeCA),
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
	}

	der, err := x509.CreateCertificate(nil, tmpl, tmpl, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("make root of authority %q: %w", authority, err)
	}

	return newRoot(der, key)
}

// ParseRoot reads a root from its certificate in DER and its key as MarshalKey returned it.
func ParseRoot(der []byte, key cluster.Secret) (*Root, error) {
	parsed, err := x509.ParsePKCS8PrivateKey(key.Reveal())
	signer, ok := parsed.(*ecdsa.PrivateKey)
	if err != nil || !ok { // the parser's error may describe the key, so it is left out
		return nil, errors.New("parse root: its key is not an ECDSA key in PKCS #8")
	}
	return newRoot(der, signer)
}

func newRoot(der []byte, key *ecdsa.PrivateKey) (*Root, error) {
	cert, err := parseRoot(der)
	if err != nil {
		return nil, err
	}
	if !key.PublicKey.Equal(cert.PublicKey) {
		return nil, errors.New("parse root: the key does not belong to the certificate")
	}
	return &Root{Cert: cert, key: func() crypto.Signer { return key }}, nil
}

// parseRoot accepts only what NewRoot makes: a self-signed authority that signs certificates
// and lists.
func parseRoot(der []byte) (*x509.Certificate, error) {
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("parse root: %w", err)
	}
	if !cert.IsCA || cert.MaxPathLen != 0 || cert.KeyUsage != x509.KeyUsageCertSign|x509.KeyUsageCRLSign || len(cert.SubjectKeyId) == 0 {
		return nil, errors.New("parse root: it is not the certificate of an authority for services")
	}
	if err := pki.CheckPublicKey(cert.PublicKey); err != nil {
		return nil, fmt.Errorf("parse root: %w", err)
	}
	if err := cert.CheckSignatureFrom(cert); err != nil {
		return nil, fmt.Errorf("parse root: it is not self-signed: %w", err)
	}
	return cert, nil
}

// MarshalKey returns the private key as PKCS #8 in DER, for the replicated state.
func (r *Root) MarshalKey() (cluster.Secret, error) {
	der, err := x509.MarshalPKCS8PrivateKey(r.key())
	if err != nil {
		return cluster.Secret{}, fmt.Errorf("encode key of root: %w", err)
	}
	return cluster.NewSecret(der), nil
}

// keyID identifies a key in certificates (RFC 7093, method 1).
func keyID(key crypto.PublicKey) ([]byte, error) {
	pin, err := pki.PinOfKey(key)
	if err != nil {
		return nil, fmt.Errorf("identify key: %w", err)
	}
	return pin[:keyIDBytes], nil
}

// fit returns text with at most limit characters. If it is longer, its end is replaced by a
// hash of the whole. So two names stay different, and none becomes another one's name.
func fit(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	sum := sha256.Sum256([]byte(text))
	return text[:limit-shortIDLength] + "-" + hex.EncodeToString(sum[:shortIDBytes])
}
