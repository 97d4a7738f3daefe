package services

import (
	"crypto"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/pki"
)

// Request describes a certificate to issue. Only PublicKey comes from the requester; the issuer fills
// in the other fields from its own data.
type Request struct {
	Serial    grants.Serial
	Name      cluster.Name // name of the node that gets the certificate
	DNS       []string
	Addresses []netip.Addr
	Use       []string // extended key usages: grants.UseServer, grants.UseClient or both
	Lifetime  time.Duration
	PublicKey crypto.PublicKey // taken from a certificate request that pki.ParseCSR accepted

	// CommonName and Organizations form the certificate's subject. Issue rejects values that are too
	// long. CommonName defaults to the first DNS name, or to Name if there is none, shortened if
	// necessary. Organizations defaults to "Rolekey".
	CommonName    string
	Organizations []string
}

// RequestFor describes the certificate that a node should have for grant i. l is the node's list of
// grants. Both the master and the node call RequestFor. The master then fills in Serial and PublicKey.
func RequestFor(l *grants.List, i *grants.Item) Request {
	dns, ips := i.Certificate.Resolve(l)
	q := newRequest(i.Certificate, i.Certificate.ResolveNodeSubject(l))
	q.Name = l.Name
	q.DNS = dns
	q.Addresses = ips
	return q
}

// RequestForPerson describes the certificate that person should get under a grant with the certificate
// settings c. The certificate has a subject but no alternative names. The master fills in Serial and
// PublicKey, and may shorten the lifetime.
func RequestForPerson(person string, c *grants.Certificate) Request {
	return newRequest(c, c.ResolveSubject(person))
}

func newRequest(c *grants.Certificate, s grants.Subject) Request {
	return Request{Use: c.Use, Lifetime: c.Lifetime(), CommonName: s.CommonName, Organizations: s.Organizations}
}

var usages = map[string]x509.ExtKeyUsage{
	grants.UseServer: x509.ExtKeyUsageServerAuth,
	grants.UseClient: x509.ExtKeyUsageClientAuth,
}

// signingUsage is a non-critical key usage extension for "digital signature". It is encoded here
// because package x509 would mark the extension as critical. libvirt accepts a critical key usage only
// if it includes "key encipherment", and an ECDSA key cannot have that usage.
var signingUsage = pkix.Extension{Id: asn1.ObjectIdentifier{2, 5, 29, 15}, Value: []byte{asn1.TagBitString, 2, 7, 0x80}}

func (q *Request) usages() (out []x509.ExtKeyUsage, err error) {
	for _, u := range q.Use {
		usage, ok := usages[u]
		if !ok {
			return nil, fmt.Errorf("unknown use %.40q", u)
		}
		out = append(out, usage)
	}
	if len(out) == 0 {
		return nil, errors.New("the certificate would have no use")
	}
	return out, nil
}

// Issue signs the certificate that q describes and returns it in DER. The certificate expires no later
// than r's own certificate.
func (r *Root) Issue(q Request, now time.Time) ([]byte, error) {
	tmpl, err := r.template(&q, now.Truncate(time.Second))
	if err != nil {
		return nil, fmt.Errorf("issue certificate: %w", err)
	}
	der, err := x509.CreateCertificate(nil, tmpl, r.Cert, q.PublicKey, r.key())
	if err != nil {
		return nil, fmt.Errorf("issue certificate: %w", err)
	}
	return der, nil
}

func (r *Root) template(q *Request, now time.Time) (*x509.Certificate, error) {
	if now.Before(r.Cert.NotBefore) || !now.Before(r.Cert.NotAfter) {
		return nil, fmt.Errorf("the authority is valid only from %s to %s", r.Cert.NotBefore.Format(time.RFC3339), r.Cert.NotAfter.Format(time.RFC3339))
	}
	if q.Serial == (grants.Serial{}) || q.Lifetime <= 0 {
		return nil, errors.New("the certificate would have no serial number or no lifetime")
	}
	if err := pki.CheckPublicKey(q.PublicKey); err != nil {
		return nil, err
	}

	uses, err := q.usages()
	if err != nil {
		return nil, err
	}
	subject, err := q.buildSubject()
	if err != nil {
		return nil, err
	}
	id, err := keyID(q.PublicKey)
	if err != nil {
		return nil, err
	}

	return &x509.Certificate{
		SerialNumber:          q.Serial.Int(),
		Subject:               subject,
		SubjectKeyId:          id,
		DNSNames:              q.DNS,
		IPAddresses:           ipsOf(q.Addresses),
		NotBefore:             cluster.PickLater(now.Add(-backdate), r.Cert.NotBefore),
		NotAfter:              cluster.PickEarlier(now.Add(q.Lifetime), r.Cert.NotAfter),
		ExtraExtensions:       []pkix.Extension{signingUsage},
		ExtKeyUsage:           uses,
		BasicConstraintsValid: true,
	}, nil
}

func ipsOf(addrs []netip.Addr) []net.IP {
	ips := make([]net.IP, len(addrs))
	for i, a := range addrs {
		ips[i] = a.Unmap().AsSlice()
	}
	return ips
}
