package grants

import (
	"slices"
	"strings"
)

// DefaultOrganization is the organization in the subject of a certificate whose grant sets none.
const DefaultOrganization = "Rolekey"

// RightKind is the part of a certificate that holds a Right.
type RightKind string

// The parts of a certificate that services act on.
const (
	RightName         RightKind = "name" // a DNS name or an IP address
	RightCommonName   RightKind = "common name"
	RightOrganization RightKind = "organization"
	RightUse          RightKind = "use"
)

// Right is one thing that a certificate asserts about its holder.
type Right struct {
	Kind  RightKind `json:"kind"`
	Value string    `json:"value"`
}

// Rights holds everything that one certificate asserts about its holder.
type Rights struct {
	all []Right

	// hasDefaultName is true if the grant sets no common name, so that the first DNS name is used.
	hasDefaultName bool
}

// ListRights returns what the certificate of l's node asserts.
func (c *Certificate) ListRights(l *List) Rights {
	r := Rights{hasDefaultName: c.CommonName == ""}
	add := func(kind RightKind, values ...string) {
		for _, v := range values {
			r.all = append(r.all, Right{kind, v})
		}
	}

	dns, ips := c.Resolve(l)
	add(RightName, dns...)
	for _, ip := range ips {
		add(RightName, ip.String())
	}

	subject := c.ResolveSubject(string(l.Name))
	if r.hasDefaultName {
		subject.CommonName = append(dns, string(l.Name))[0]
	}
	if len(subject.Organizations) == 0 {
		subject.Organizations = []string{DefaultOrganization}
	}

	add(RightCommonName, subject.CommonName)
	add(RightOrganization, subject.Organizations...)
	add(RightUse, c.Use...)
	return r
}

// Covers reports whether the certificate asserts the given right. A wildcard covers the DNS names that
// it matches.
func (r Rights) Covers(right Right) bool {
	_, domain, _ := strings.Cut(right.Value, ".")
	return slices.Contains(r.all, right) || (right.Kind == RightName && slices.Contains(r.all, Right{RightName, wildcard + domain}))
}

// ListTaken returns the rights in r that next lacks. A common name that only repeats a DNS name in both
// certificates is ignored, so a DNS name that is added at the front takes nothing.
func (r Rights) ListTaken(next Rights) (taken []Right) {
	for _, right := range r.all {
		repeatsName := right.Kind == RightCommonName && r.hasDefaultName && next.hasDefaultName && r.Covers(Right{RightName, right.Value})
		if !repeatsName && !next.Covers(right) {
			taken = append(taken, right)
		}
	}
	return taken
}

// DescribeRights returns a phrase for each right, such as "the name db.example.com".
func DescribeRights(rights []Right) (phrases []string) {
	for _, r := range rights {
		phrases = append(phrases, "the "+string(r.Kind)+" "+r.Value)
	}
	return phrases
}
