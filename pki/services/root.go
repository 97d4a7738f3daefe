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
	organization  = grants.DefaultOrganization
	maxNamePart   = 64 // maximum length of a subject attribute, such as the common name (X.520)
	keyIDBytes    = 20
	shortIDBytes  = 4
	shortIDLength = 1 + 2*shortIDBytes
)

// Root is a root certificate of a CA for services, together with its private key. Formatting a Root
// never prints the key.
type Root struct {
	Cert *x509.Certificate
	key  func() crypto.Signer // wrapped in a closure so that package fmt cannot print the key
}

// Format implements fmt.Formatter. It prints a placeholder for every verb, to hide the key.
func (Root) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte("Root([redacted])")) }

// NewRoot generates a key and a self-signed root certificate for a service CA. The parameters
// authority and of are the names of the CA and of the cluster.
func NewRoot(authority string, of cluster.Name, now time.Time) (*Root, error) {
	return NewRootFrom(authority, of, now.Add(-backdate), now)
}

// NewRootFrom is like NewRoot, but takes the certificate's NotBefore as the parameter from.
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
		OrganizationalUnit: []string{shortenName(string(of), maxNamePart)},
		CommonName:         shortenName(authority, maxNamePart-shortIDLength) + " " + hex.EncodeToString(id[:shortIDBytes]),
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

// ParseRoot reconstructs a Root from its DER certificate and its private key as encoded by MarshalKey.
func ParseRoot(der []byte, key cluster.Secret) (*Root, error) {
	parsed, err := x509.ParsePKCS8PrivateKey(key.Reveal())
	signer, ok := parsed.(*ecdsa.PrivateKey)
	if err != nil || !ok {
		// Do not wrap err, because it may reveal something about the key.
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

// parseRoot parses a DER certificate and checks that it has the form that NewRoot produces: a
// self-signed CA that may sign certificates and CRLs.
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

// MarshalKey returns the private key as PKCS #8 DER, for storage in the replicated state.
func (r *Root) MarshalKey() (cluster.Secret, error) {
	der, err := x509.MarshalPKCS8PrivateKey(r.key())
	if err != nil {
		return cluster.Secret{}, fmt.Errorf("encode key of root: %w", err)
	}
	return cluster.NewSecret(der), nil
}

// keyID returns the subject key identifier for key: the SHA-256 of its SubjectPublicKeyInfo, truncated
// to 160 bits as in method 1 of RFC 7093.
func keyID(key crypto.PublicKey) ([]byte, error) {
	pin, err := pki.PinOfKey(key)
	if err != nil {
		return nil, fmt.Errorf("identify key: %w", err)
	}
	return pin[:keyIDBytes], nil
}

// shortenName shortens text to at most limit bytes by replacing its tail with a hash of the whole text. Unlike
// plain truncation, this keeps different names distinct and does not turn one name into another.
func shortenName(text string, limit int) string {
	if len(text) <= limit {
		return text
	}
	sum := sha256.Sum256([]byte(text))
	return text[:limit-shortIDLength] + "-" + hex.EncodeToString(sum[:shortIDBytes])
}
