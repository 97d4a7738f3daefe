package wire

import "time"

// PersonCertificateRequest asks for a certificate by a grant for people.
type PersonCertificateRequest struct {
	CSR []byte `json:"csr"` // PKCS#10, DER; only its key counts
}

// PersonCertificate is a certificate that the caller got by a grant.
type PersonCertificate struct {
	Person      string    `json:"person"`
	Grant       string    `json:"grant"`
	Serial      string    `json:"serial"`
	NotAfter    time.Time `json:"not_after"`
	Certificate []byte    `json:"certificate"` // DER
	Roots       [][]byte  `json:"roots"`       // DER; all that the authority's services trust
}

// Freshness says whether a person should keep a certificate.
type Freshness string

// The values of Freshness.
const (
	CertificateCurrent Freshness = "current"
	CertificateDue     Freshness = "due"  // it works, but should be replaced
	CertificateVoid    Freshness = "void" // it is unknown or revoked, or it or its root has ended
)

// PersonCertificateCheck is what the cluster says about a certificate of the caller.
type PersonCertificateCheck struct {
	Status Freshness `json:"status"`
	Roots  [][]byte  `json:"roots"` // as in PersonCertificate
}

// PersonGrant says what a person holds of one grant.
type PersonGrant struct {
	Person string `json:"person"`
	Grant  string `json:"grant"`
	// Problem says why the person gets no certificate; empty: the person can fetch one.
	Problem      string            `json:"problem,omitempty"`
	Certificates []HeldCertificate `json:"certificates"` // that have not ended, oldest first
}

// HeldCertificate is a certificate of a person.
type HeldCertificate struct {
	Serial   string    `json:"serial"` // empty: any that a recovered state may lack
	NotAfter time.Time `json:"not_after"`
	Revoked  bool      `json:"revoked"`
}

// PeopleRevoked tells that a change of an administrator has revoked certificates of grants.
type PeopleRevoked struct {
	Warnings []string `json:"warnings"` // they say when the last one ends
	Job      int64    `json:"job"`      // brings the revocation lists to the nodes; 0: none
}
