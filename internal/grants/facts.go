package grants

import (
	"net/netip"
	"slices"

	"rolekey/cluster"
)

// Facts are what decides which grants a node gets, and which names its certificates have.
type Facts struct {
	Name      cluster.Name `json:"name"`
	Addresses []netip.Addr `json:"addresses"`
	Selectors []string     `json:"selectors"` // those that select the node, sorted
}

// The selectors of Grant.To. A node gets a grant if one of them selects it.
const (
	ToAll        = "all"
	ToCandidates = "role:candidate" // with the master
	ToRegular    = "role:regular"
	ToTag        = "tag:"
	ToNode       = "node:"
	ToAdmin      = "admin:" // a person, not a node
)

// online is among the selectors of every node that is not offline. No grant can name it.
const online = "online"

// FactsOf returns the facts of a node.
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

// Selects reports whether a grant with these selectors is for the node.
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

// Equal reports whether two nodes would get the same.
func (f *Facts) Equal(o *Facts) bool {
	return f.Name == o.Name && slices.Equal(f.Addresses, o.Addresses) && slices.Equal(f.Selectors, o.Selectors)
}

// Changed returns what root has confirmed of a node, after a change of the node. f is what
// root had confirmed before. Root confirms what the own change is about, and nothing else:
// a tag that somebody added over the remote API before remains unconfirmed. A change by
// others only takes away; then a certificate keeps the names that it had. Of a node that others
// added, root must confirm all at once.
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

// confirmed returns those values that root had confirmed already or, if the change is root's,
// that are new.
func confirmed[T any](now []T, sure, old func(T) bool, byRoot bool) []T {
	return slices.DeleteFunc(slices.Clone(now), func(v T) bool { return !sure(v) && (!byRoot || old(v)) })
}

func in(list []netip.Addr) func(netip.Addr) bool {
	return func(a netip.Addr) bool { return slices.Contains(list, a) }
}
