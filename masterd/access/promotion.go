package access

import (
	"context"
	"slices"

	"rolekey/internal/report/remaining"
	"rolekey/masterd/state"
)

// ScopeChecker lets a job check, before it promotes a node, whether administrators who are limited to
// some nodes (a scope) may still have root access to that node. The master implements it.
type ScopeChecker interface {
	// RefreshScopedAccess requests a new access report from n, and returns the result of
	// ListScopedAccess. An error means that no new report arrived, in which case an empty list proves
	// nothing. If n has never left a scope (see HasLeftScope), it returns no entries and no error.
	RefreshScopedAccess(ctx context.Context, n *state.Node) (remaining.List, error)
}

// HasLeftScope reports whether an administrator who is limited to some nodes (a scope) has lost access
// to node n, either because n dropped out of the scope or because the administrator's key was revoked.
func HasLeftScope(s *state.State, n *state.Node) bool {
	for _, hadNode := range indexScopedHolders(&s.Revocations, n) {
		if hadNode {
			return true
		}
	}
	return false
}

// ListScopedAccess returns the remaining access through which an administrator who is limited to some
// nodes (a scope) may still be root on node n. Promoting n to master candidate would make that person
// root on all nodes.
func ListScopedAccess(in Input, n *state.Node) remaining.List {
	holders := indexScopedHolders(&in.Revocations, n)
	return slices.DeleteFunc(ListRemaining(in), func(e remaining.Entry) bool {
		hadNode, isScoped := holders[e.Holder]
		if e.Reason == remaining.OtherSource {
			// Such an entry covers several nodes, so check that it applies to n.
			appliesToNode := hadNode && slices.Contains(e.Nodes, n.Name)
			return !appliesToNode
		}
		mayBeRoot := isScoped && e.Node == n.Name && !isUnprivilegedAccount(e) && e.Reason != remaining.UsedAfterRevocation
		return !mayBeRoot
	})
}

// isUnprivilegedAccount reports whether a person's entry is about an account that cannot become root.
func isUnprivilegedAccount(e remaining.Entry) bool {
	return e.Reason == remaining.OtherAccount && e.Severity == remaining.Listed
}

// indexScopedHolders finds the revoked keys of people with a scope, that is, with access to only some
// nodes. Keys that were revoked by a change of scope are included.
//
// The result has an element for each owner of such a key. The value is true if the key was authorized
// on node n. A removed machine with n's name is treated as n, as it is for state.Node.WasScoped.
func indexScopedHolders(r *state.Revocations, n *state.Node) map[remaining.Holder]bool {
	places := []int{slices.Index(r.Nodes, n.UUID)}
	for _, m := range r.Machines {
		if m.Name == n.Name {
			places = append(places, slices.Index(r.Nodes, m.Node))
		}
	}

	holders := map[remaining.Holder]bool{}
	for _, list := range [][]state.RevokedKey{r.Partial, r.Keys} {
		for i := range list {
			if k := &list[i]; k.Scoped {
				holders[k.Holder] = holders[k.Holder] || slices.ContainsFunc(places, k.Has)
			}
		}
	}
	return holders
}
