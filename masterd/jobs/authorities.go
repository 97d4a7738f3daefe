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

// AuthoritiesDue reports whether any service CA needs a new root certificate, or has a new one that
// does not issue certificates yet. It also returns true if a recovery has restored CA data that is
// older than what the nodes have.
//
// Deprecated: The master rotates authorities by other rules.
func AuthoritiesDue(s *state.State, now time.Time) bool {
	needsRoot := func(a state.GrantAuthority) bool { return a.Next || rotation.WantsRoot(&a, s.LimitDate(now)) }
	return rotateops.HasAuthorities(s) && (!s.Grants.Held.IsZero() || slices.ContainsFunc(s.Grants.Authorities, needsRoot))
}

// RenewAuthorities returns the job operation that continues the service CA rotations that are due.
//
// Deprecated: The master rotates authorities by other rules.
func RenewAuthorities() (opcode.Op, error) {
	return ops.ClusterRenewCrypto.Encode(ops.RenewRequest{AuthoritiesDue: true, AfterRemoval: true}, opcode.Options{})
}

// HasFormerRoots reports whether the nodes still trust a previous root certificate of some service CA,
// while no CA has a next root certificate that is waiting to take over.
//
// Deprecated: The master rotates authorities by other rules.
func HasFormerRoots(s *state.State) bool {
	all := rotation.ListAuthorities(s)
	return !slices.ContainsFunc(all, func(a state.GrantAuthority) bool { return a.Next }) &&
		slices.ContainsFunc(all, func(a state.GrantAuthority) bool { return len(a.Roots) > 1 })
}

// FormerRootsEnd returns the latest expiry of any certificate that was issued by a previous root of a
// service CA.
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

// NeedsFormerRoots reports whether the services on node may still use certificates that were issued by
// a previous root of a service CA. report is nil if the node does not answer.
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
