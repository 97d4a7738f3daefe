package services

import (
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"

	"rolekey/internal/grants"
)

var (
	oidCommonName   = asn1.ObjectIdentifier{2, 5, 4, 3}
	oidOrganization = asn1.ObjectIdentifier{2, 5, 4, 10}
)

// commonName returns the common name that the request sets, or else the first DNS name, or that
// of the node. PostgreSQL, for one, takes it for the name of a user.
func (q *Request) commonName() string {
	switch {
	case q.CommonName != "":
		return q.CommonName
	case len(q.DNS) > 0:
		return fit(q.DNS[0], maxNamePart)
	}
	return fit(string(q.Name), maxNamePart)
}

func (q *Request) listOrganizations() []string {
	if len(q.Organizations) > 0 {
		return q.Organizations
	}
	return []string{organization}
}

// buildSubject returns the subject of the certificate. Each organization is a name component of
// its own: pkix.Name.Organization would join them into one set, which DER sorts.
func (q *Request) buildSubject() (pkix.Name, error) {
	var subject pkix.Name
	for _, o := range q.listOrganizations() {
		if err := grants.CheckSubjectPart(o); err != nil {
			return pkix.Name{}, fmt.Errorf("organization: %w", err)
		}
		subject.ExtraNames = append(subject.ExtraNames, pkix.AttributeTypeAndValue{Type: oidOrganization, Value: o})
	}
	if err := grants.CheckSubjectPart(q.commonName()); err != nil {
		return pkix.Name{}, fmt.Errorf("common name: %w", err)
	}
	subject.ExtraNames = append(subject.ExtraNames, pkix.AttributeTypeAndValue{Type: oidCommonName, Value: q.commonName()})
	return subject, nil
}
