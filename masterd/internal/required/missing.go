package required

import (
	"context"
	"time"

	"rolekey/cluster"
	"rolekey/internal/accessquery"
	"rolekey/internal/finding"
	"rolekey/internal/grants"
	"rolekey/internal/remaining"
	"rolekey/masterd/internal/access"
	"rolekey/masterd/internal/rotation"
	"rolekey/masterd/state"
	"rolekey/rpc"
)

// Missing provides fallback methods for the packages leader, verify and jobs. A fallback is used when a
// type from another Go module lacks a method that those packages need. Fallbacks for calls to a node
// return an error. Fallbacks that return lists use only the replicated state.
type Missing struct {
	// State and Now are needed only by the methods that compute their results from the cluster state.
	State func() *state.State
	Now   func() time.Time
}

// Alive returns [ErrMissing].
func (Missing) Alive(context.Context, cluster.NodeID) error { return ErrMissing }

// FindDiskFault returns [ErrMissing].
func (Missing) FindDiskFault(context.Context, cluster.NodeID) (string, error) { return "", ErrMissing }

// FetchOverruledClaim returns [ErrMissing].
func (Missing) FetchOverruledClaim(context.Context, cluster.NodeID) (rpc.OverruledClaim, error) {
	return rpc.OverruledClaim{}, ErrMissing
}

// FetchOverruledProof returns [ErrMissing].
func (Missing) FetchOverruledProof(context.Context, cluster.NodeID) (rpc.OverruledProof, error) {
	return rpc.OverruledProof{}, ErrMissing
}

// SearchAccess returns [ErrMissing].
func (Missing) SearchAccess(context.Context, cluster.NodeID, accessquery.Query) (rpc.AccessReport, error) {
	return rpc.AccessReport{}, ErrMissing
}

// FetchMachineKeys returns [ErrMissing].
func (Missing) FetchMachineKeys(context.Context, rpc.Target) (rpc.MachineKeysReply, error) {
	return rpc.MachineKeysReply{}, ErrMissing
}

// DisableLines returns [ErrMissing].
func (Missing) DisableLines(context.Context, cluster.NodeID, rpc.DisableLinesRequest) (rpc.DisableLinesReply, error) {
	return rpc.DisableLinesReply{}, ErrMissing
}

// KillLeftovers returns [ErrMissing].
func (Missing) KillLeftovers(context.Context, cluster.NodeID, rpc.KillLeftoversRequest) (rpc.KillLeftoversReply, error) {
	return rpc.KillLeftoversReply{}, ErrMissing
}

// SSHJudge returns [ErrMissing].
func (Missing) SSHJudge(context.Context, cluster.NodeID, rpc.SSHJudgeRequest) (rpc.SSHJudgeReply, error) {
	return rpc.SSHJudgeReply{}, ErrMissing
}

// HasLostConnection always returns false. With this fallback, the master notices an unreachable node
// when it next sends that node a beacon.
func (Missing) HasLostConnection(cluster.NodeID, time.Duration) bool { return false }

// Clock returns [ErrMissing].
func (Missing) Clock(context.Context, cluster.NodeID) (time.Time, error) {
	return time.Time{}, ErrMissing
}

// RootKeys returns [ErrMissing].
func (Missing) RootKeys(context.Context, cluster.NodeID) (rpc.RootKeysReply, error) {
	return rpc.RootKeysReply{}, ErrMissing
}

// Lock returns [ErrMissing].
func (Missing) Lock(context.Context, cluster.NodeID, rpc.LockRequest) (rpc.LockReply, error) {
	return rpc.LockReply{}, ErrMissing
}

// GrantsSettle returns [ErrMissing].
func (Missing) GrantsSettle(context.Context, cluster.NodeID, rpc.GrantsSettleRequest) (rpc.GrantsReport, error) {
	return rpc.GrantsReport{}, ErrMissing
}

// VersionAt returns [ErrMissing].
func (Missing) VersionAt(context.Context, rpc.Target) (rpc.VersionReply, error) {
	return rpc.VersionReply{}, ErrMissing
}

// RefusesLog returns false, so a candidate that rejects the master's raft log is reported as
// unresponsive instead.
func (Missing) RefusesLog(cluster.NodeID) bool { return false }

// IsEvicted returns false, so an evicted candidate is reported as unresponsive instead.
func (Missing) IsEvicted(cluster.NodeID) bool { return false }

// IsUnlocking returns false, so a candidate without an SSH key is reported as an error even if it has
// only just been unlocked.
func (Missing) IsUnlocking(cluster.NodeID) bool { return false }

// Remaining implements access.Lister.
func (m Missing) Remaining() remaining.List {
	return m.PreviewRemaining(context.Background(), m.State())
}

// RefreshRemaining implements access.Lister.
func (m Missing) RefreshRemaining(context.Context) remaining.List { return m.Remaining() }

// PreviewRemaining implements access.Lister.
func (m Missing) PreviewRemaining(_ context.Context, st *state.State) remaining.List {
	return access.ListRemaining(access.Input{State: st, Revocations: st.ListRevocations(), Now: m.Now()})
}

// DescribeSearch implements access.Lister.
func (Missing) DescribeSearch([]string) finding.List { return nil }

// SurveyPeople implements access.Prover.
func (m Missing) SurveyPeople(context.Context, []string) remaining.List { return m.Remaining() }

// SurveyNodes implements access.Prover.
func (Missing) SurveyNodes(context.Context, []cluster.NodeID) {}

// PreviewSummary implements access.Prover.
func (Missing) PreviewSummary(*state.State, []string) finding.List { return nil }

// ProveLoss implements access.Prover.
func (m Missing) ProveLoss(loss access.Loss) access.Proof {
	st := m.State()
	return access.ProveLoss(access.Input{State: st, Revocations: st.ListRevocations(), Now: m.Now()}, loss)
}

// Rotations implements rotation.Lister.
func (m Missing) Rotations() []grants.Rotation {
	return m.PreviewRotations(context.Background(), m.State())
}

// RefreshRotations implements rotation.Lister.
func (m Missing) RefreshRotations(context.Context) []grants.Rotation { return m.Rotations() }

// PreviewRotations implements rotation.Lister.
func (m Missing) PreviewRotations(_ context.Context, st *state.State) []grants.Rotation {
	now := m.Now()
	return rotation.MakePlan(rotation.Input{State: st, Notes: rotation.FollowNotes(nil, st, now), Now: now}).Rotations
}

// ListKeySources returns nil. No reports from the nodes are available, so Remaining already lists the
// access on every node as unknown.
func (Missing) ListKeySources() []cluster.Name { return nil }

// RefreshScopedAccess implements access.ScopeChecker.
func (m Missing) RefreshScopedAccess(_ context.Context, n *state.Node) (remaining.List, error) {
	if access.HasLeftScope(m.State(), n) {
		return nil, ErrMissing
	}
	return nil, nil
}
