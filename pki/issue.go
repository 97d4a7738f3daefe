package pki

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"rolekey/cluster"
)

// Kind specifies what a certificate may be used for. It is embedded in the certificate, so that
// verifiers can reject any other use.
type Kind string

// Values of Kind.
const (
	KindServer    Kind = "server"    // used by noded's RPC server
	KindIdentity  Kind = "identity"  // used by noded as a client, to call the keyserver and fetch maps
	KindCandidate Kind = "candidate" // used by masterd, both as a client and as a server
	KindRAPI      Kind = "rapi"      // used by the remote API's server
)

const kindScheme = "rolekey:kind:"

type kindSpec struct {
	usages []x509.ExtKeyUsage
	life   time.Duration
}

var kinds = map[Kind]kindSpec{
	KindServer:    {[]x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, LifetimeNode},
	KindIdentity:  {[]x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}, LifetimeNode},
	KindCandidate: {[]x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth}, LifetimeNode},
	KindRAPI:      {[]x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, LifetimeRAPI},
}

// Valid reports whether k is one of the defined Kind constants.
func (k Kind) Valid() bool { _, ok := kinds[k]; return ok }

// Request describes a certificate to issue. Only PublicKey comes from the requester; the issuer fills
// in the other fields from its own data.
type Request struct {
	Kind      Kind
	Node      cluster.NodeID
	Name      cluster.Name
	Addresses []netip.Addr     // may be empty
	PublicKey crypto.PublicKey // taken from a certificate request that ParseCSR accepted

	// Previous is the node's earlier certificate in DER, if any. The new certificate does not expire
	// before Previous does. This way, a certificate issued while the clock is years behind is still
	// valid after the clock has been corrected.
	Previous []byte
}

// check validates the fields of r, so that no certificate is issued that Identify would reject.
func (r Request) check() error {
	if !r.Kind.Valid() {
		return fmt.Errorf("unknown kind %q", r.Kind)
	}
	if r.Node.IsZero() {
		return errors.New("no node UUID")
	}

	if err := r.Name.Check(); err != nil {
		return err
	}
	if err := checkAddresses(r.Addresses); err != nil {
		return err
	}

	return CheckPublicKey(r.PublicKey)
}

func checkAddresses(addrs []netip.Addr) error {
	if len(addrs) > maxAddresses {
		return fmt.Errorf("%d addresses, the limit is %d", len(addrs), maxAddresses)
	}
	for i, a := range addrs {
		if err := cluster.CheckAddr(a); err != nil {
			return err
		}
		if slices.Contains(addrs[:i], a) {
			return fmt.Errorf("address %s is listed twice", a)
		}
	}
	return nil
}

// Issue signs the certificate that r describes and returns it in DER. The certificate expires no later
// than the CA. Issue fails if the CA has expired, but works if the CA's NotBefore is still in the
// future.
func (ca *CA) Issue(r Request, now time.Time) ([]byte, error) {
	if err := r.check(); err != nil {
		return nil, fmt.Errorf("issue certificate: %w", err)
	}
	if !now.Before(ca.Cert.NotAfter) {
		return nil, fmt.Errorf("issue certificate: the cluster CA is valid only from %s to %s",
			ca.Cert.NotBefore.Format(time.RFC3339), ca.Cert.NotAfter.Format(time.RFC3339))
	}
	der, err := x509.CreateCertificate(rand.Reader, r.template(now, ca.Cert.NotAfter), ca.Cert, r.PublicKey, ca.key())
	if err != nil {
		return nil, fmt.Errorf("issue certificate: %w", err)
	}
	return der, nil
}

func (r Request) template(now, latest time.Time) *x509.Certificate {
	spec := kinds[r.Kind]
	end := extendExpiry(now.Add(spec.life), r.Previous)
	if end.After(latest) {
		end = latest
	}

	ips := make([]net.IP, len(r.Addresses))
	for i, a := range r.Addresses {
		ips[i] = a.AsSlice()
	}

	return &x509.Certificate{
		SerialNumber:          newSerial(),
		Subject:               subject(r.Name),
		DNSNames:              []string{string(r.Name)},
		IPAddresses:           ips,
		URIs:                  []*url.URL{uuidURI(r.Node), kindURI(r.Kind)},
		NotBefore:             now.Add(-backdate),
		NotAfter:              end,
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           spec.usages,
		BasicConstraintsValid: true,
	}
}

// extendExpiry returns the given time or the expiry of the given DER certificate, whichever is later. A
// certificate that is empty or cannot be parsed is ignored.
func extendExpiry(end time.Time, previous []byte) time.Time {
	if cert, err := ParseCertDER(previous); err == nil && cert.NotAfter.After(end) {
		return cert.NotAfter
	}
	return end
}

func kindURI(k Kind) *url.URL { return &url.URL{Scheme: "rolekey", Opaque: "kind:" + string(k)} }

// commonName returns the human-readable common name for host n's certificate. X.520 allows only 64
// characters, whereas a host name can have 253, so a longer name is reduced to its first label (at most
// 63 characters).
func commonName(n cluster.Name) string {
	if len(n) <= maxCommonName {
		return string(n)
	}
	label, _, _ := strings.Cut(string(n), ".")
	return label
}
