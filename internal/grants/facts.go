package grants

import (
	"net/netip"
	"slices"

	"rolekey/cluster"
)

// Facts holds the properties of a node that determine which grants it gets, and which names appear in
// its certificates.
type Facts struct {
	Name      cluster.Name `json:"name"`
	Addresses []netip.Addr `json:"addresses"`
	Selectors []string     `json:"selectors"` // all selectors that match the node, sorted
}

// The selectors and selector prefixes for Grant.To. A node gets a grant if any of the grant's selectors
// matches it.
const (
	ToAll        = "all"
	ToCandidates = "role:candidate" // includes the master
	ToRegular    = "role:regular"
	ToTag        = "tag:"
	ToNode       = "node:"
	ToAdmin      = "admin:" // selects a person instead of a node
)

// online is an internal selector that every node has unless it is offline. It cannot be used in a
// grant.
const online = "online"

// FactsOf builds a node's Facts, deriving the matching selectors from its name, flags and tags.
func FactsOf(name cluster.Name, addresses []netip.Addr, flags cluster.Flags, tags []string) Facts {
	role := ToRegular
	if flags.MasterCandidate {
		role = ToCandidates
	}

	to := []string{ToAll, role, ToNode + string(name)}
	if !flags.Offline {
		to = append(to, online)
	}
	for _, t := range tags {
		to = append(to, ToTag+t)
	}

	slices.Sort(to)
	return Facts{Name: name, Addresses: addresses, Selectors: to}
}

// Selects reports whether the node gets a grant that has the given selectors. The node must be online
// and match at least one selector.
func (f *Facts) Selects(to []string) bool {
	return f.has(online) && slices.ContainsFunc(to, f.has)
}

func (f *Facts) has(selector string) bool {
	_, ok := slices.BinarySearch(f.Selectors, selector)
	return ok
}

// Within reports whether o has all selectors of f.
func (f *Facts) Within(o *Facts) bool {
	return !slices.ContainsFunc(f.Selectors, func(s string) bool { return !o.has(s) })
}

// Equal reports whether f and o have the same name, addresses and selectors.
func (f *Facts) Equal(o *Facts) bool {
	return f.Name == o.Name && slices.Equal(f.Addresses, o.Addresses) && slices.Equal(f.Selectors, o.Selectors)
}

// Changed returns a node's confirmed facts after a change to the node. Confirmed facts are the name,
// addresses and selectors that the administrator has approved, and f holds their previous values. The
// parameters from and to are the node's actual facts before and after the change. byRoot is true if
// root on the master made the change.
//
// A change by root confirms only the values that it modifies. For example, a tag that somebody added
// earlier over the remote API stays unconfirmed. A change by anybody else can only remove selectors,
// and certificates keep their previous names. If somebody other than root added the node, f is returned
// unchanged, because root must confirm such a node as a whole.
func (f Facts) Changed(from, to *Facts, byRoot bool) Facts {
	if !f.has(ToAll) {
		return f
	}

	next := f
	next.Selectors = confirmed(to.Selectors, f.has, from.has, byRoot)
	if !byRoot {
		return next
	}

	if from.Name != to.Name {
		next.Name = to.Name
	}
	if !slices.Equal(from.Addresses, to.Addresses) {
		if a := confirmed(to.Addresses, in(f.Addresses), in(from.Addresses), true); len(a) > 0 {
			next.Addresses = a
		}
	}
	return next
}

// confirmed filters a node's values after a change, and returns those that have the administrator's
// approval. A value v is kept if it was already approved, as reported by sure(v). If root made the
// change, the newly added values are kept too; for them, old(v) is false.
func confirmed[T any](now []T, sure, old func(T) bool, byRoot bool) []T {
	return slices.DeleteFunc(slices.Clone(now), func(v T) bool { return !sure(v) && (!byRoot || old(v)) })
}

func in(list []netip.Addr) func(netip.Addr) bool {
	return func(a netip.Addr) bool { return slices.Contains(list, a) }
}
