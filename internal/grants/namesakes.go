package grants

import (
	"slices"
	"strings"
)

// HasShortIdentity reports whether the item is a certificate whose common name or DNS names use the
// {short_name} template.
func (i *Item) HasShortIdentity() bool {
	c := i.Certificate
	return c != nil && (isShortIdentity(c.CommonName) || slices.ContainsFunc(c.Names, isShortIdentity))
}

func isShortIdentity(text string) bool { return strings.Contains(text, TemplateShortName) }

// CheckDistinct checks that {short_name} does not let two nodes, such as db.east and db.west,
// impersonate each other. The parameters own and other are the grant lists of the two nodes.
//
// It considers the common name and DNS names that this template yields in i's certificate on the first
// node. It returns an error if the same CA also derives one of these names from the second node's name.
func (i *Item) CheckDistinct(own, other *List) error {
	if !i.HasShortIdentity() {
		return nil
	}
	taken := other.listIdentities(i.Certificate.Authority)
	key := keyCommonName
	for _, text := range append([]string{i.Certificate.CommonName}, i.Certificate.Names...) {
		if name := i.Certificate.expandSubject(text, string(own.Name)); isShortIdentity(text) && slices.Contains(taken, name) {
			return wrong(locateGrant(i.Name)(key), "nodes %s and %s would both be %q: use %s, or rename one of them", own.Name, other.Name, name, TemplateName)
		}
		key = keyNames
	}
	return nil
}

// listIdentities returns the common names and DNS names in l's certificates from the given CA. It
// includes only names that a template derives from the node's name.
func (l *List) listIdentities(authority string) (names []string) {
	for _, i := range l.Items {
		c := i.Certificate
		if c == nil || c.Authority != authority {
			continue
		}
		for _, text := range append([]string{c.CommonName}, c.Names...) {
			if name := c.expandSubject(text, string(l.Name)); name != text {
				names = append(names, name)
			}
		}
	}
	return names
}
