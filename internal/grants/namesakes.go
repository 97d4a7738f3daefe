package grants

import (
	"slices"
	"strings"
)

// HasShortIdentity reports whether the item is a certificate that names its node by the short name,
// in the common name or in a DNS name.
func (i *Item) HasShortIdentity() bool {
	c := i.Certificate
	return c != nil && (isShortIdentity(c.CommonName) || slices.ContainsFunc(c.Names, isShortIdentity))
}

func isShortIdentity(text string) bool { return strings.Contains(text, TemplateShortName) }

// CheckDistinct returns an error if the short name gives the item's certificate on one node a
// common name or DNS name that the same authority derives from the name of another node. Each of
// the two could then act as the other.
func (i *Item) CheckDistinct(own, other *List) error {
	if !i.HasShortIdentity() {
		return nil
	}
	taken := other.listIdentities(i.Certificate.Authority)
	key := keyCommonName
	for _, text := range append([]string{i.Certificate.CommonName}, i.Certificate.Names...) {
		if name := expandName(text, string(own.Name)); isShortIdentity(text) && slices.Contains(taken, name) {
			return wrong(locateGrant(i.Name)(key), "nodes %s and %s would both be %q: use %s, or rename one of them", own.Name, other.Name, name, TemplateName)
		}
		key = keyNames
	}
	return nil
}

// listIdentities returns the common names and DNS names that an authority derives from the name of
// the list's node.
func (l *List) listIdentities(authority string) (names []string) {
	for _, i := range l.Items {
		c := i.Certificate
		if c == nil || c.Authority != authority {
			continue
		}
		for _, text := range append([]string{c.CommonName}, c.Names...) {
			if name := expandName(text, string(l.Name)); name != text {
				names = append(names, name)
			}
		}
	}
	return names
}
