package ops

import (
	"crypto/rand"
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"time"

	"rolekey/internal/grants"
	"rolekey/masterd/rapi/wire"
	"rolekey/masterd/state"
	"rolekey/pki"
	"rolekey/pki/services"
)

// PlanPersonCertificate issues a certificate for the key in csr. It returns the command that records
// the certificate, and the response for the caller. The response must not be sent until the command is
// committed, because the commit checks the person's entitlement again.
func PlanPersonCertificate(e *state.Entitlement, csr pki.CSR, now time.Time) (Command, wire.PersonCertificate, error) {
	record, der, err := signForPerson(e, csr, now)
	if err != nil {
		return Command{}, wire.PersonCertificate{}, err
	}
	return PersonCertIssue.MakeCommand(state.PersonIssue{Certificate: record}), wire.PersonCertificate{
		Person:      record.Person,
		Grant:       record.Grant,
		Serial:      record.Serial.String(),
		NotAfter:    record.Until,
		Certificate: der,
		Roots:       ListRoots(e.Authority),
	}, nil
}

// signForPerson issues the certificate that e entitles a person to. It returns the record to store in
// the state, and the certificate in DER.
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
	record.Until = cert.NotAfter.UTC() // earlier than planned if the root certificate expires first
	return record, der, nil
}

func generateSerial() (s grants.Serial) {
	_, _ = rand.Read(s[:])  // never fails
	s[0] = s[0]&0x7f | 0x40 // make the serial number positive and of fixed length
	return s
}

// ListRoots returns the root certificates of the service CA a, in DER.
func ListRoots(a *state.GrantAuthority) (ders [][]byte) {
	for _, root := range a.Roots {
		ders = append(ders, root.Cert)
	}
	return ders
}

// WarnOfRevokedPeople returns a warning for each person and grant whose certificates are revoked
// between the two states. The warning states until when programs that ignore revocation lists will
// accept them.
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
