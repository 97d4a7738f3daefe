package grants

import (
	"crypto/sha256"
	"net/netip"
	"slices"
	"strings"

	"rolekey/cluster"
)

// Catalog indexes all grants by selector, in order to look up which grants a node receives.
type Catalog struct {
	items []*Item          // one item per grant, sorted by name
	to    map[string][]int // for each selector, the indexes of the items that use it
}

// NewCatalog builds the catalog of all grants in c. The callback converts a grant into an Item, and
// must call Item.Sealed before returning it.
func NewCatalog(c *Config, item func(*Grant) *Item) *Catalog {
	out := &Catalog{items: make([]*Item, len(c.Grants)), to: map[string][]int{}}
	for i := range c.Grants {
		g := &c.Grants[i]
		out.items[i] = item(g)
		for _, s := range g.To {
			out.to[s] = append(out.to[s], i)
		}
	}
	return out
}

// Selection is the set of grants that a node receives. Nodes that match the same selectors share one
// Selection.
type Selection struct {
	Items []*Item // sorted by name

	sum cluster.Digest // combined digest of Items
}

// Selections caches the results of Catalog.For, so that nodes which match the same selectors share one
// Selection.
type Selections map[string]*Selection

// For returns the grants that a node receives, and caches the result in the given Selections. An
// offline node receives nothing.
//
// The caller may pass several Facts for the same node, such as its current properties and those that
// the administrator has confirmed. A grant's selector then applies only if it matches all of these
// Facts.
func (c *Catalog) For(known Selections, facts ...*Facts) *Selection {
	var to []string // selectors that match the node and that some grant uses
	for _, s := range facts[0].Selectors {
		if s != online && len(c.to[s]) > 0 && haveAll(facts, s) {
			to = append(to, s)
		}
	}
	if !haveAll(facts, online) {
		to = nil
	}

	key := strings.Join(to, "\n")
	if known[key] == nil {
		known[key] = c.pick(to)
	}
	return known[key]
}

func haveAll(facts []*Facts, selector string) bool {
	return !slices.ContainsFunc(facts, func(f *Facts) bool { return !f.has(selector) })
}

func (c *Catalog) pick(to []string) *Selection {
	var all []int
	for _, s := range to {
		all = append(all, c.to[s]...)
	}
	slices.Sort(all)
	out := &Selection{Items: []*Item{}}
	for _, i := range slices.Compact(all) {
		out.Items = append(out.Items, c.items[i])
	}
	out.sum = sumOf(out.Items)
	return out
}

func sumOf(items []*Item) cluster.Digest {
	sum := sha256.New()
	for _, i := range items {
		_, _ = sum.Write(i.digest[:])
	}
	return cluster.Digest(sum.Sum(nil))
}

// Lost returns the grants that provide a certificate in s, but not in the given later selection. Such a
// grant is either missing there or has changed its kind. If next is nil, it is treated as an empty
// selection.
func (s *Selection) Lost(next *Selection) (out []*Item) {
	var has []*Item
	if next != nil {
		has = next.Items
	}

	for _, i := range s.Items {
		for len(has) > 0 && has[0].Name < i.Name {
			has = has[1:]
		}
		if i.Certificate != nil && (len(has) == 0 || has[0].Name != i.Name || has[0].Certificate == nil) {
			out = append(out, i)
		}
	}
	return out
}

// List returns the grant list for a particular node that receives the items of s.
func (s *Selection) List(node cluster.NodeID, incarnation uint64, name cluster.Name, addresses []netip.Addr) *List {
	l := &List{Node: node, Incarnation: incarnation, Name: name, Addresses: addresses, Items: s.Items}
	if len(l.Items) > 0 {
		l.digest = l.digestWith(s.sum)
	}
	return l
}
