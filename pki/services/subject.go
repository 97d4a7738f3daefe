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

// commonName returns the certificate's common name: q.CommonName if set, otherwise the first DNS name,
// otherwise the node's name. Some servers, such as PostgreSQL, treat it as a user name.
func (q *Request) commonName() string {
	switch {
	case q.CommonName != "":
		return q.CommonName
	case len(q.DNS) > 0:
		return shortenName(q.DNS[0], maxNamePart)
	}
	return shortenName(string(q.Name), maxNamePart)
}

func (q *Request) listOrganizations() []string {
	if len(q.Organizations) > 0 {
		return q.Organizations
	}
	return []string{organization}
}

// buildSubject returns the subject of the certificate. It adds each organization as a separate name
// component to preserve their order; pkix.Name.Organization would put them into one set, which DER
// sorts.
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
