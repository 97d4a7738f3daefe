package wire

import "time"

// PersonCertificateRequest is the body of a request in which a person asks for a service certificate
// that a grant entitles them to.
type PersonCertificateRequest struct {
	CSR []byte `json:"csr"` // PKCS#10 in DER; only its public key is used
}

// PersonCertificate is a service certificate that was issued to the calling person under a grant.
type PersonCertificate struct {
	Person      string    `json:"person"`
	Grant       string    `json:"grant"`
	Serial      string    `json:"serial"`
	NotAfter    time.Time `json:"not_after"`
	Certificate []byte    `json:"certificate"` // DER
	Roots       [][]byte  `json:"roots"`       // all root certificates that the CA's services trust, in DER
}

// Freshness indicates whether a person's service certificate is still good or should be replaced.
type Freshness string

// The values of Freshness.
const (
	CertificateCurrent Freshness = "current"
	CertificateDue     Freshness = "due"  // the certificate works, but should be replaced
	CertificateVoid    Freshness = "void" // the certificate is unknown, revoked or expired, or its root is not trusted
)

// PersonCertificateCheck is the response to a request to check whether one of the caller's service
// certificates is still good.
type PersonCertificateCheck struct {
	Status Freshness `json:"status"`
	Roots  [][]byte  `json:"roots"` // all root certificates that the CA's services trust, in DER
}

// PersonGrant lists the certificates that a person holds under one grant.
type PersonGrant struct {
	Person string `json:"person"`
	Grant  string `json:"grant"`

	// Problem explains why the person cannot fetch a certificate. It is empty if they can.
	Problem string `json:"problem,omitempty"`

	Certificates []HeldCertificate `json:"certificates"` // unexpired certificates, oldest first
}

// HeldCertificate describes a service certificate that was issued to a person.
type HeldCertificate struct {
	// Serial is the certificate's serial number, or empty in a placeholder entry. Placeholders are
	// added when the cluster is recovered from a saved state. They represent certificates that may have
	// been issued after that state was saved.
	Serial   string    `json:"serial"`
	NotAfter time.Time `json:"not_after"`
	Revoked  bool      `json:"revoked"`
}

// PeopleRevoked reports that a change to an administrator's access has also revoked service
// certificates that were issued under grants.
type PeopleRevoked struct {
	Warnings []string `json:"warnings"` // messages that state when the last revoked certificate expires
	Job      int64    `json:"job"`      // ID of the job that delivers the revocation lists to the nodes, or 0
}
