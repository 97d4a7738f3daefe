package access

import (
	"context"
	"slices"

	"rolekey/internal/remaining"
	"rolekey/masterd/state"
)

// ScopeChecker tells a job whether scoped people may still be root on a node that is to be promoted.
// The master implements it.
type ScopeChecker interface {
	// RefreshScopedAccess asks a node that has left a scope for its report, and returns
	// ListScopedAccess. The error says why there is no new report, without which an empty list proves
	// nothing. For other nodes it returns nothing.
	RefreshScopedAccess(ctx context.Context, n *state.Node) (remaining.List, error)
}

// HasLeftScope reports whether a scope has ever taken a key from a node, or limited one to it that
// is revoked now.
func HasLeftScope(s *state.State, n *state.Node) bool {
	for _, hadNode := range indexScopedHolders(&s.Revocations, n) {
		if hadNode {
			return true
		}
	}
	return false
}

// ListScopedAccess returns the entries by which a scoped person may be root on a node. As a master
// candidate, the node would make that person root on all others.
func ListScopedAccess(in Input, n *state.Node) remaining.List {
	holders := indexScopedHolders(&in.Revocations, n)
	report := in.Nodes[n.UUID].Report
	return slices.DeleteFunc(ListRemaining(in), func(e remaining.Entry) bool {
		hadNode, isScoped := holders[e.Holder]
		if e.Reason == remaining.OtherSource { // it is about several nodes
			appliesToNode := hadNode && report != nil && report.RootKeys.OtherKeys
			return !appliesToNode
		}
		mayBeRoot := isScoped && e.Node == n.Name && !isUnprivilegedAccount(e)
		return !mayBeRoot
	})
}

// isUnprivilegedAccount reports whether a person's entry is about an account that cannot become root.
func isUnprivilegedAccount(e remaining.Entry) bool {
	return e.Reason == remaining.OtherAccount && e.Severity == remaining.Listed
}

// indexScopedHolders returns the people who have lost a key by a scope or while they had one, and
// whether the node had that key. Like state.Node.WasScoped, it counts a removed machine of the same name.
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
