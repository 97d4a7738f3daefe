package jobs

import (
	"slices"
	"time"

	"rolekey/cluster"
	"rolekey/internal/grants"
	"rolekey/masterd/internal/ops"
	"rolekey/masterd/internal/ops/grantops"
	"rolekey/masterd/internal/ops/rotateops"
	"rolekey/masterd/internal/rotation"
	"rolekey/masterd/opcode"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// AuthoritiesDue reports whether authorities for services need a new root, or have one that does
// not issue yet, or the state is older than what the nodes trust.
//
// Deprecated: The master rotates authorities by other rules.
func AuthoritiesDue(s *state.State, now time.Time) bool {
	needsRoot := func(a state.GrantAuthority) bool { return a.Next || rotation.WantsRoot(&a, s.LimitDate(now)) }
	return rotateops.HasAuthorities(s) && (!s.Grants.Held.IsZero() || slices.ContainsFunc(s.Grants.Authorities, needsRoot))
}

// RenewAuthorities returns the operation that continues the rotations which are due.
//
// Deprecated: The master rotates authorities by other rules.
func RenewAuthorities() (opcode.Op, error) {
	return ops.ClusterRenewCrypto.Encode(ops.RenewRequest{AuthoritiesDue: true, AfterRemoval: true}, opcode.Options{})
}

// HasFormerRoots reports whether nodes trust certificates of authorities that do not issue any
// more, and none that does not issue yet.
//
// Deprecated: The master rotates authorities by other rules.
func HasFormerRoots(s *state.State) bool {
	all := rotation.ListAuthorities(s)
	return !slices.ContainsFunc(all, func(a state.GrantAuthority) bool { return a.Next }) &&
		slices.ContainsFunc(all, func(a state.GrantAuthority) bool { return len(a.Roots) > 1 })
}

// FormerRootsEnd returns when the last certificate ends that a former authority issued.
//
// Deprecated: The master rotates authorities by other rules.
func FormerRootsEnd(s *state.State) (last time.Time) {
	for _, a := range s.Grants.Authorities {
		for _, root := range a.Roots[1:] {
			if root.Ends.After(last) {
				last = root.Ends
			}
		}
	}
	return last
}

// NeedsFormerRoots reports whether services of a node may still use certificates of a former
// authority. report is nil if the node does not answer.
//
// Deprecated: The master rotates authorities by other rules.
func NeedsFormerRoots(s *state.State, node cluster.NodeID, report *rpc.GrantsReport) bool {
	list := grantops.FindList(s, node)
	if list == nil {
		return true
	}
	return slices.ContainsFunc(list.Items, func(i *grants.Item) bool {
		return i.Certificate != nil && (report == nil || report.List != grantops.MakeSettleRequest(s, node).List ||
			slices.ContainsFunc(report.Grants, func(g rpc.GrantReport) bool { return g.Name == i.Name && g.Outdated }) ||
			slices.ContainsFunc(report.Units, func(u rpc.UnitReport) bool { return u.Unit == i.Unit() }))
	})
}
