package pki

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"rolekey/cluster"
)

// RAPIRequest says which certificate a RAPI server needs. It lists all names and
// addresses at which clients may reach the server.
type RAPIRequest struct {
	Node      cluster.NodeID
	Names     []cluster.Name // the node's own first
	Addresses []netip.Addr
	PublicKey crypto.PublicKey
}

// IssueRAPI signs the certificate of a RAPI server and returns it in DER.
func (ca *CA) IssueRAPI(r RAPIRequest, now time.Time) ([]byte, error) {
	if len(r.Names) == 0 || len(r.Names) > maxAddresses {
		return nil, fmt.Errorf("issue certificate: %d names, want 1 to %d", len(r.Names), maxAddresses)
	}
	req := Request{Kind: KindRAPI, Node: r.Node, Name: r.Names[0], Addresses: r.Addresses, PublicKey: r.PublicKey}
	if err := req.check(); err != nil {
		return nil, fmt.Errorf("issue certificate: %w", err)
	}
	tmpl := req.template(now, ca.Cert.NotAfter)
	tmpl.Subject = unit(tmpl.Subject, rapiUnit) // also where the CA has no unit yet
	for _, name := range r.Names[1:] {
		if err := name.Check(); err != nil {
			return nil, fmt.Errorf("issue certificate: %w", err)
		}
		tmpl.DNSNames = append(tmpl.DNSNames, string(name))
	}
	return ca.sign(tmpl, r.PublicKey)
}

// kindAdmin is the URI in administrators' certificates. It is not a Kind, since no
// RPC server may accept such a certificate.
const kindAdmin = "kind:admin"

// IssueAdmin signs an administrator's client certificate for RAPI, and returns it
// in DER. The certificate is valid only while the replicated state lists its
// digest.
func (ca *CA) IssueAdmin(name string, key crypto.PublicKey, now time.Time, life time.Duration) ([]byte, error) {
	if err := CheckPublicKey(key); err != nil {
		return nil, fmt.Errorf("issue certificate: %w", err)
	}
	if name == "" || len(name) > maxCommonName || life < time.Minute || life > MaxLifetimeAdmin {
		return nil, fmt.Errorf("issue certificate: want a name of 1 to %d bytes, and a validity of at most %d days", maxCommonName, MaxLifetimeAdmin/day)
	}
	end := now.Add(life)
	if end.After(ca.Cert.NotAfter) {
		end = ca.Cert.NotAfter
	}
	return ca.sign(&x509.Certificate{
		SerialNumber:          newSerial(),
		Subject:               pkix.Name{Organization: []string{organization}, CommonName: name},
		URIs:                  []*url.URL{{Scheme: "rolekey", Opaque: kindAdmin}},
		NotBefore:             now.Add(-backdate),
		NotAfter:              end,
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
		BasicConstraintsValid: true,
	}, key)
}

func (ca *CA) sign(tmpl *x509.Certificate, key crypto.PublicKey) ([]byte, error) {
	der, err := x509.CreateCertificate(rand.Reader, tmpl, ca.Cert, key, ca.key())
	if err != nil {
		return nil, fmt.Errorf("issue certificate: %w", err)
	}
	return der, nil
}

// WebPair reads an administrator's own certificate chain and key for RAPI, in PEM.
// Any CA may have issued it. The key must belong to it, and it must be valid now,
// and for servers.
func WebPair(chain []byte, key cluster.Secret, now time.Time) (tls.Certificate, error) {
	pair, err := tls.X509KeyPair(chain, key.Reveal())
	if err != nil {
		return tls.Certificate{}, errors.New("certificate and key are not readable, or do not belong together")
	}
	leaf := pair.Leaf
	switch {
	case len(pair.Certificate) > maxChain:
		return tls.Certificate{}, fmt.Errorf("%d certificates, the limit is %d", len(pair.Certificate), maxChain)
	case now.Before(leaf.NotBefore) || now.After(leaf.NotAfter):
		return tls.Certificate{}, fmt.Errorf("the certificate is valid only from %s to %s",
			leaf.NotBefore.Format(time.RFC3339), leaf.NotAfter.Format(time.RFC3339))
	case len(leaf.ExtKeyUsage) > 0 && !slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageServerAuth) && !slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageAny):
		return tls.Certificate{}, errors.New("the certificate's extended key usage does not include server authentication")
	}
	if err := tryPair(&pair); err != nil {
		return tls.Certificate{}, err
	}
	return pair, nil
}

// tryPair does with a certificate what a handshake does. A key can belong to its certificate and
// still serve nobody.
func tryPair(pair *tls.Certificate) error {
	for i, der := range pair.Certificate {
		if _, err := x509.ParseCertificate(der); err != nil {
			return fmt.Errorf("certificate %d of the chain is damaged: %w", i+1, err)
		}
	}
	hello := tls.ClientHelloInfo{SupportedVersions: []uint16{tls.VersionTLS13}, SignatureSchemes: []tls.SignatureScheme{
		tls.PSSWithSHA256, tls.ECDSAWithP256AndSHA256, tls.ECDSAWithP384AndSHA384, tls.ECDSAWithP521AndSHA512, tls.Ed25519,
	}}
	err := hello.SupportsCertificate(pair)
	if key, ok := pair.PrivateKey.(*rsa.PrivateKey); ok && err == nil {
		_, err = rsa.SignPSS(rand.Reader, key, crypto.SHA256, make([]byte, crypto.SHA256.Size()), nil)
	}
	if err != nil {
		return fmt.Errorf("TLS cannot use this key: take RSA with 2048 bits or more, P-256, P-384 or Ed25519 (%w)", err)
	}
	return nil
}
