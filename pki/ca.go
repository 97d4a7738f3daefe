package pki

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"net/url"
	"time"

	"rolekey/cluster"
)

const (
	organization = "Rolekey"
	uuidScheme   = "urn:uuid:"
	serialBytes  = 16
)

// CA is the cluster's certificate authority. Its private key is stored only in the replicated state.
type CA struct {
	Cert *x509.Certificate
	key  hiddenKey
}

// Format implements fmt.Formatter. It prints a placeholder for every verb, to hide the key.
func (CA) Format(f fmt.State, _ rune) { _, _ = f.Write([]byte("CA([redacted])")) }

// NewCA makes a cluster CA with a new key.
func NewCA(id cluster.UUID, name cluster.Name, now time.Time) (*CA, error) {
	return NewNextCA(id, name, now, nil)
}

// NewNextCA is like NewCA, but creates the successor of an existing CA. The parameter previous is
// the old CA's certificate in DER. The new CA is valid at least as long as the old CA, so that a
// clock that is far behind cannot make it expire early.
func NewNextCA(id cluster.UUID, name cluster.Name, now time.Time, previous []byte) (*CA, error) {
	if err := name.Check(); err != nil || id.IsZero() {
		return nil, fmt.Errorf("make CA: cluster %s %q: want a UUID and a host name", id, name)
	}

	key, err := GenerateKey()
	if err != nil {
		return nil, fmt.Errorf("make CA: %w", err)
	}

	tmpl := &x509.Certificate{
		SerialNumber:          newSerial(),
		Subject:               unit(subject(name), clusterCAUnit),
		URIs:                  []*url.URL{uuidURI(id)},
		NotBefore:             now.Add(-backdate),
		NotAfter:              extendExpiry(now.Add(LifetimeCA), previous),
		KeyUsage:              x509.KeyUsageCertSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
	}

	der, err := x509.CreateCertificate(rand.Reader, tmpl, tmpl, key.Public(), key)
	if err != nil {
		return nil, fmt.Errorf("make CA: %w", err)
	}

	return newCA(der, key)
}

// ParseCA reconstructs a CA from its DER certificate and its private key as encoded by MarshalKey.
func ParseCA(der []byte, key cluster.Secret) (*CA, error) {
	signer, err := parsePKCS8(key.Reveal())
	if err != nil {
		return nil, fmt.Errorf("parse CA: %w", err)
	}
	return newCA(der, signer)
}

func newCA(der []byte, key crypto.Signer) (*CA, error) {
	cert, err := ParseCertDER(der)
	if err != nil {
		return nil, fmt.Errorf("parse CA: %w", err)
	}
	if err := checkCA(cert); err != nil {
		return nil, err
	}
	if !samePublic(key, cert.PublicKey) {
		return nil, errors.New("parse CA: the private key does not belong to the certificate")
	}
	return &CA{Cert: cert, key: hide(key)}, nil
}

// checkCA returns an error unless cert has the form that NewCA produces: a self-signed CA certificate
// that can sign only end-entity certificates.
func checkCA(cert *x509.Certificate) error {
	if !cert.BasicConstraintsValid || !cert.IsCA || cert.MaxPathLen != 0 || cert.KeyUsage != x509.KeyUsageCertSign {
		return errors.New("check CA: not a CA certificate of path length 0")
	}
	if err := CheckPublicKey(cert.PublicKey); err != nil {
		return fmt.Errorf("check CA: %w", err)
	}
	if err := cert.CheckSignatureFrom(cert); err != nil {
		return fmt.Errorf("check CA: not self-signed: %w", err)
	}
	_, err := ClusterOf(cert)
	return err
}

// ClusterOf returns the cluster UUID of a CA certificate.
func ClusterOf(ca *x509.Certificate) (cluster.UUID, error) {
	if len(ca.URIs) != 1 {
		return cluster.UUID{}, errors.New("check CA: want exactly one URI, the cluster's UUID")
	}
	return parseUUIDURI(ca.URIs[0])
}

// MarshalKey returns the private key as PKCS #8 DER, for storage in the replicated state.
func (ca *CA) MarshalKey() (cluster.Secret, error) {
	der, err := x509.MarshalPKCS8PrivateKey(ca.key())
	if err != nil {
		return cluster.Secret{}, fmt.Errorf("encode CA key: %w", err)
	}
	return cluster.NewSecret(der), nil
}

// newSerial returns a random 128-bit certificate serial number. Random serial numbers do not repeat,
// and do not reveal how many certificates have been issued.
func newSerial() *big.Int {
	var b [serialBytes]byte
	_, _ = rand.Read(b[:]) // never fails
	b[serialBytes-1] |= 1  // make sure that the serial number is not zero
	return new(big.Int).SetBytes(b[:])
}

func subject(name cluster.Name) pkix.Name {
	return pkix.Name{CommonName: commonName(name), Organization: []string{organization}}
}

// Organizational units used in certificate subjects. They keep a node's subject distinct from the CA's
// subject, even if the node and the cluster have the same name. If the two subjects were equal, OpenSSL
// would treat the node's certificate as self-signed.
const (
	clusterCAUnit = "Cluster CA"
	rapiUnit      = "Remote API"
)

func unit(n pkix.Name, name string) pkix.Name {
	n.OrganizationalUnit = []string{name}
	return n
}

func uuidURI(id cluster.UUID) *url.URL {
	return &url.URL{Scheme: "urn", Opaque: "uuid:" + id.String()}
}

func parseUUIDURI(u *url.URL) (cluster.UUID, error) {
	s := u.String()
	if len(s) <= len(uuidScheme) || s[:len(uuidScheme)] != uuidScheme {
		return cluster.UUID{}, errors.New("certificate: want a URI urn:uuid")
	}
	id, err := cluster.ParseUUID(s[len(uuidScheme):])
	if err != nil || id.IsZero() {
		return cluster.UUID{}, errors.New("certificate: URI urn:uuid: bad UUID")
	}
	return id, nil
}
