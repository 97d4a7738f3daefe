package grants

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"rolekey/cluster"
)

// Qualify replaces short names of nodes by full ones. find returns the node that a name
// refers to. Names that refer to no node stay as they are, and are returned.
func (c *Config) Qualify(find func(ref string) (cluster.Name, bool)) (unknown []string) {
	for i := range c.Grants {
		g := &c.Grants[i]
		g.To = unique(g.To, func(s string) string {
			ref, ok := strings.CutPrefix(s, ToNode)
			if !ok {
				return s
			}
			name, ok := find(ref)
			if !ok {
				unknown = append(unknown, ref)
				return s
			}
			return ToNode + string(name)
		})
	}
	slices.Sort(unknown)
	return slices.Compact(unknown)
}

// Resolve returns the names and addresses of a node's certificate, without duplicates.
func (c *Certificate) Resolve(l *List) (dns []string, ips []netip.Addr) {
	for _, n := range c.Names {
		addr, err := netip.ParseAddr(n)
		switch {
		case n == TemplateAddresses:
			ips = append(ips, l.Addresses...)
		case err == nil:
			ips = append(ips, addr)
		default:
			dns = append(dns, expandName(n, string(l.Name)))
		}
	}
	return distinct(dns), distinct(ips)
}

// distinct drops repeated values and keeps the order.
func distinct[T comparable](list []T) (out []T) {
	for _, v := range list {
		if !slices.Contains(out, v) {
			out = append(out, v)
		}
	}
	return out
}

// Diff compares what a node gets before and after a change, by the names of the grants.
// Every item must be sealed. Both lists may be nil.
func Diff(before, after *List) (added, changed, removed []string) {
	old := map[string]*Item{}
	if before == nil {
		before = new(List)
	}
	if after == nil {
		after = new(List)
	}

	for _, i := range before.Items {
		old[i.Name] = i
	}

	for _, i := range after.Items {
		was := old[i.Name]
		delete(old, i.Name)
		switch {
		case was == nil:
			added = append(added, i.Name)
		case i.digest != was.digest || i.named(after) != was.named(before):
			changed = append(changed, i.Name)
		}
	}

	for name := range old {
		removed = append(removed, name)
	}
	slices.Sort(removed)
	return added, changed, removed
}

// named returns what the item's files contain of the node's name and addresses.
func (i *Item) named(l *List) string {
	switch {
	case i.Certificate != nil:
		dns, ips := i.Certificate.Resolve(l)
		subject := i.Certificate.ResolveSubject(string(l.Name))
		if subject.CommonName == "" {
			subject.CommonName = append(dns, string(l.Name))[0]
		}
		return fmt.Sprintf("%q %v %q", dns, ips, subject)
	case i.HasTemplates():
		return i.Render(TemplateName+" "+TemplateAddresses, l)
	}
	return ""
}

// HasSameContent reports whether the files of an item in a list say what those of a former one do,
// as long as its authorities do not change.
func (i *Item) HasSameContent(l *List, former *Item, formerList *List) bool {
	reduce := func(i Item) cluster.Digest {
		i.Group = ""
		i.Reload = ""
		i.Restart = ""
		i.Check = ""
		return i.Sealed().digest
	}
	return (i.digest == former.digest || reduce(*i) == reduce(*former)) && i.named(l) == former.named(formerList)
}
