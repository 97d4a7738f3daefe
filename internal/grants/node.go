package grants

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"rolekey/cluster"
)

// Qualify expands the node names in c's "node:" selectors to full names, using the given lookup
// function. Names that match no node are left unchanged, and are returned in sorted order.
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

// Resolve expands the templates in c.Names for the node that l belongs to, and returns the resulting
// DNS names and IP addresses without duplicates.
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

// Diff compares a node's grant lists before and after a change, and returns the names of the added,
// changed and removed grants. Sealed must have been called on every item. Either list may be nil.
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
		case i.digest != was.digest || i.formatNodeValues(after) != was.formatNodeValues(before):
			changed = append(changed, i.Name)
		}
	}

	for name := range old {
		removed = append(removed, name)
	}
	slices.Sort(removed)
	return added, changed, removed
}

// formatNodeValues returns a string with the node-specific names and addresses that go into the item's files on
// l's node. Comparing these strings shows whether a new node name or address affects the files.
func (i *Item) formatNodeValues(l *List) string {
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

// HasSameContent reports whether item i yields files with the same content as an earlier item, assuming
// that the CAs have not changed. l is the list that contains i, and formerList contains the earlier
// item. The Unix group, the systemd unit and the check address are ignored.
func (i *Item) HasSameContent(l *List, former *Item, formerList *List) bool {
	reduce := func(i Item) cluster.Digest {
		i.Group = ""
		i.Reload = ""
		i.Restart = ""
		i.Check = ""
		return i.Sealed().digest
	}
	return (i.digest == former.digest || reduce(*i) == reduce(*former)) && i.formatNodeValues(l) == former.formatNodeValues(formerList)
}
