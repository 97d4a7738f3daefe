package directops

import (
	"crypto/rand"
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"time"

	"rolekey/internal/grants"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/pki/services"
)

// PlanPersonCertificate signs the key of a request. The answer may be sent only after the commit,
// which checks the entitlement once more.
func PlanPersonCertificate(e *state.Entitlement, csr pki.CSR, now time.Time) (ops.Command, wire.PersonCertificate, error) {
	record, der, err := signForPerson(e, csr, now)
	if err != nil {
		return ops.Command{}, wire.PersonCertificate{}, err
	}
	return ops.PersonCertIssue.MakeCommand(state.PersonIssue{Certificate: record}), wire.PersonCertificate{
		Person:      record.Person,
		Grant:       record.Grant,
		Serial:      record.Serial.String(),
		NotAfter:    record.Until,
		Certificate: der,
		Roots:       ListRoots(e.Authority),
	}, nil
}

// signForPerson returns a certificate in DER, and its record.
func signForPerson(e *state.Entitlement, csr pki.CSR, now time.Time) (state.PersonCertificate, []byte, error) {
	record := e.PlanCertificate(now)
	root, err := e.Authority.Issuer()
	if err != nil {
		return record, nil, err
	}
	q := services.RequestForPerson(e.Person, e.Grant.Certificate)
	q.Serial = generateSerial()
	q.PublicKey = csr.PublicKey
	q.Lifetime = record.Until.Sub(record.Issued)
	der, err := root.Issue(q, record.Issued)
	if err != nil {
		return record, nil, err
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return record, nil, err
	}
	record.Serial = q.Serial
	record.Until = cert.NotAfter.UTC() // the root may end first
	return record, der, nil
}

func generateSerial() (s grants.Serial) {
	_, _ = rand.Read(s[:])  // never fails
	s[0] = s[0]&0x7f | 0x40 // positive, and always of the same length
	return s
}

// ListRoots returns the certificates of an authority in DER.
func ListRoots(a *state.GrantAuthority) (ders [][]byte) {
	for _, root := range a.Roots {
		ders = append(ders, root.Cert)
	}
	return ders
}

// WarnOfRevokedPeople says until when the certificates of people work that a change revokes.
func WarnOfRevokedPeople(before, after *state.State) (warnings []string) {
	ends := map[string]time.Time{}
	for _, c := range after.ListRevokedSince(before) {
		if whose := c.Person + " for grant " + c.Grant; c.Until.After(ends[whose]) {
			ends[whose] = c.Until
		}
	}
	for _, whose := range slices.Sorted(maps.Keys(ends)) {
		warnings = append(warnings,
			fmt.Sprintf("this revokes the certificates of %s. Programs that read no revocation list, "+
				"such as Kubernetes, accept them until the last one expires at %s",
				whose, ends[whose].Format(time.RFC3339)))
	}
	return warnings
}
