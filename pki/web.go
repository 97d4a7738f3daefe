package pki

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/input/pemfile"
)

// RAPIRequest describes a server certificate for the remote API. It lists all names and addresses at
// which clients may reach the server.
type RAPIRequest struct {
	Node      cluster.NodeID
	Names     []cluster.Name // DNS names, beginning with the node's own name
	Addresses []netip.Addr
	PublicKey crypto.PublicKey
}

// IssueRAPI signs a server certificate for the remote API and returns it in DER.
func (ca *CA) IssueRAPI(r RAPIRequest, now time.Time) ([]byte, error) {
	if len(r.Names) == 0 || len(r.Names) > maxAddresses {
		return nil, fmt.Errorf("issue certificate: %d names, want 1 to %d", len(r.Names), maxAddresses)
	}

	req := Request{Kind: KindRAPI, Node: r.Node, Name: r.Names[0], PublicKey: r.PublicKey}
	if err := req.check(); err != nil {
		return nil, fmt.Errorf("issue certificate: %w", err)
	}

	tmpl := req.template(now, ca.Cert.NotAfter)
	// Add an organizational unit, so that this certificate's subject differs from the CA's subject.
	// Older CA certificates have no organizational unit of their own to ensure that.
	tmpl.Subject = unit(tmpl.Subject, rapiUnit)
	for _, name := range r.Names[1:] {
		if err := name.Check(); err != nil {
			return nil, fmt.Errorf("issue certificate: %w", err)
		}
		tmpl.DNSNames = append(tmpl.DNSNames, string(name))
	}

	// Add the addresses here, because the list may be longer than Request allows for a node.
	for _, address := range r.Addresses {
		if err := cluster.CheckAddr(address); err != nil {
			return nil, fmt.Errorf("issue certificate: %w", err)
		}
		tmpl.IPAddresses = append(tmpl.IPAddresses, address.AsSlice())
	}

	return ca.sign(tmpl, r.PublicKey)
}

// kindAdmin is the part after "rolekey:" of the URI that marks an administrator's client certificate.
// It is deliberately not a Kind, because no RPC server may accept such a certificate.
const kindAdmin = "kind:admin"

// IssueAdmin signs an administrator's client certificate for the remote API and returns it in DER. The
// API accepts the certificate only while its digest is listed in the replicated state.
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

// WebPair is a certificate chain and key that an administrator supplied for the remote API's server, in
// the form in which they are stored.
type WebPair struct {
	Leaf  *x509.Certificate
	Chain []byte         // PEM certificates, in the order in which the server sends them
	Key   cluster.Secret // one PEM block
}

// ParseWebPair combines the certificates and the private key among the blocks. The server's
// certificate may come from any CA, but it must be the only one for the key, be valid at time now, and
// allow server authentication.
func ParseWebPair(blocks pemfile.Blocks, now time.Time) (*WebPair, error) {
	pair, err := pemfile.ParsePair(blocks, blocks)
	if err != nil {
		return nil, err
	}

	leaf := pair.Chain[0]
	second := slices.IndexFunc(pair.Chain[1:], pair.HasKeyOf)
	switch {
	case second >= 0:
		return nil, fmt.Errorf("%s: a second certificate for the private key begins here: keep only the one to serve", pair.Chain[1+second].Block.Locate())
	case len(pair.Chain) > maxChain:
		return nil, fmt.Errorf("%d certificates, the limit is %d", len(pair.Chain), maxChain)
	case now.Before(leaf.NotBefore) || now.After(leaf.NotAfter):
		return nil, fmt.Errorf("%s: the certificate is valid only from %s to %s",
			leaf.Block.Locate(), leaf.NotBefore.Format(time.RFC3339), leaf.NotAfter.Format(time.RFC3339))
	case len(leaf.ExtKeyUsage) > 0 && !slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageServerAuth) && !slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageAny):
		return nil, fmt.Errorf("%s: the certificate's extended key usage does not include server authentication", leaf.Block.Locate())
	}
	if err := tryPair(new(pair.MakeTLSCertificate())); err != nil {
		return nil, err
	}

	out := &WebPair{Leaf: leaf.Certificate, Key: cluster.NewSecret(pem.EncodeToMemory(&pair.KeyBlock.Block))}
	for _, cert := range pair.Chain {
		out.Chain = append(out.Chain, EncodeCert(cert.Raw)...)
	}
	return out, nil
}

// tryPair checks that pair would work in a TLS 1.3 handshake. A key can match its certificate and still
// be unusable for TLS, for example because of its size or curve.
func tryPair(pair *tls.Certificate) error {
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
