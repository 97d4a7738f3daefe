package grants

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"rolekey/cluster"
)

// Limits of a subject.
const (
	MaxSubjectPart   = 64 // characters of a common name or an organization (RFC 5280, appendix A)
	MaxOrganizations = 16
)

// Subject is what a grant says about the holder of a certificate. An empty part has its default.
type Subject struct {
	CommonName    string
	Organizations []string
}

// HasSubject reports whether the grant sets a part of the subject.
func (c *Certificate) HasSubject() bool { return c.CommonName != "" || len(c.Organizations) > 0 }

// ResolveSubject returns the subject for the node or person with this name.
func (c *Certificate) ResolveSubject(holder string) Subject {
	s := Subject{CommonName: expandName(c.CommonName, holder)}
	for _, o := range c.Organizations {
		s.Organizations = append(s.Organizations, expandName(o, holder))
	}
	s.Organizations = distinct(s.Organizations)
	return s
}

// CheckSubjectPart checks a common name or an organization whose templates are replaced.
func CheckSubjectPart(text string) error {
	switch length := utf8.RuneCountInString(text); {
	case length == 0:
		return errors.New("it is empty")
	case length > MaxSubjectPart:
		return fmt.Errorf("%.200q has %d characters, the limit is %d", text, length, MaxSubjectPart)
	case !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }):
		return fmt.Errorf("%q has a character that is not printable", text)
	case strings.TrimSpace(text) != text:
		return fmt.Errorf("%q begins or ends with a space", text)
	}
	return nil
}

// checkSubjectTemplate checks a common name or an organization as the file has it.
func checkSubjectTemplate(text string, templates []string) error {
	if err := checkTemplates(text, templates...); err != nil {
		return err
	}
	if shortest := expandName(text, shortestName); shortest != text && utf8.RuneCountInString(shortest) > MaxSubjectPart {
		return fmt.Errorf("%.200q has more than %d characters with every name", text, MaxSubjectPart)
	}
	return CheckSubjectPart(expandName(text, shortestName))
}

// checkSubject checks the keys common_name and organizations, which may have these templates.
func (c *Certificate) checkSubject(at keyPath, templates ...string) error {
	if c.CommonName != "" {
		if err := checkSubjectTemplate(c.CommonName, templates); err != nil {
			return wrong(at(keyCommonName), "%v", err)
		}
	}
	if len(c.Organizations) > MaxOrganizations {
		return wrong(at(keyOrganizations), "want 1 to %d organizations", MaxOrganizations)
	}
	for _, o := range c.Organizations {
		if err := checkSubjectTemplate(o, templates); err != nil {
			return wrong(at(keyOrganizations), "%v", err)
		}
	}
	return nil
}

// checkFit checks that a subject fits into a certificate. holder says whose it is.
func (s Subject) checkFit(at keyPath, holder string) error {
	if s.CommonName != "" {
		if err := CheckSubjectPart(s.CommonName); err != nil {
			return wrong(at(keyCommonName), "for %s, %v", holder, err)
		}
	}
	for _, o := range s.Organizations {
		if err := CheckSubjectPart(o); err != nil {
			return wrong(at(keyOrganizations), "for %s, %v", holder, err)
		}
	}
	return nil
}

// ResolveNodeSubject returns the subject of a node's certificate. If the grant sets only
// organizations, the common name is the whole first DNS name, or the name of the node.
func (c *Certificate) ResolveNodeSubject(l *List) Subject {
	s := c.ResolveSubject(string(l.Name))
	if s.CommonName == "" && c.HasSubject() {
		dns, _ := c.Resolve(l)
		s.CommonName = append(dns, string(l.Name))[0]
	}
	return s
}

// CheckFit returns why the node of this list can get no certificate for the item: with the node's
// name, a part of the subject or a DNS name is too long. It returns nil for other kinds of items.
func (i *Item) CheckFit(l *List) error {
	c := i.Certificate
	if c == nil || (!c.HasSubject() && !slices.ContainsFunc(c.Names, isComposedName)) {
		return nil
	}
	at := locateGrant(i.Name)
	holder := "node " + string(l.Name)
	dns, _ := c.Resolve(l)
	for _, n := range dns {
		if err := cluster.Name(strings.TrimPrefix(n, wildcard)).Check(); err != nil {
			return wrong(at(keyNames), "for %s, %v", holder, err)
		}
	}
	return c.ResolveNodeSubject(l).checkFit(at, holder)
}
