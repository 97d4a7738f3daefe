// Package required lists the methods that the leader and verify need beyond their released
// interfaces, which cannot grow.
//
// masterd's own types are checked against these lists at compile time. For a type of another
// module that lacks a method, [Missing] stands in, and the call fails; no work is skipped silently.
package required

import (
	"context"
	"time"

	"rolekey/cluster"
	"rolekey/internal/accessquery"
	"rolekey/masterd/hooks"
	"rolekey/masterd/internal/access"
	"rolekey/masterd/internal/rotation"
	"rolekey/rpc"
)

// ErrMissing is the error of a call for which the caller's type has no method.
var ErrMissing = cluster.Errorf(cluster.CodeUnavailable, "this daemon cannot make that call")

// ByLeader is what the leader needs beyond leader.Nodes.
type ByLeader interface {
	OverruledFetcher
	// SearchAccess gets a node's report with the new results that the query demands.
	SearchAccess(ctx context.Context, node cluster.NodeID, q accessquery.Query) (rpc.AccessReport, error)
	FetchMachineKeys(ctx context.Context, to rpc.Target) (rpc.MachineKeysReply, error)
	DisableLines(ctx context.Context, node cluster.NodeID, r rpc.DisableLinesRequest) (rpc.DisableLinesReply, error)
	KillLeftovers(ctx context.Context, node cluster.NodeID, r rpc.KillLeftoversRequest) (rpc.KillLeftoversReply, error)
	// HasLostConnection reports, without a call, that a connection to noded has ended.
	HasLostConnection(node cluster.NodeID, idle time.Duration) bool
}

// ByVerify is what verify needs beyond verify.Asker.
type ByVerify interface {
	OverruledFetcher
	access.Lister
	rotation.Lister
	Clock(ctx context.Context, node cluster.NodeID) (time.Time, error)
	RootKeys(ctx context.Context, node cluster.NodeID) (rpc.RootKeysReply, error)
	Lock(ctx context.Context, node cluster.NodeID, r rpc.LockRequest) (rpc.LockReply, error)
	GrantsSettle(ctx context.Context, node cluster.NodeID, r rpc.GrantsSettleRequest) (rpc.GrantsReport, error)
	HooksExcept(ctx context.Context, idle *hooks.Idle, away func(cluster.NodeID) bool) hooks.Report
	// VersionAt asks a daemon for its release, which works even without a map.
	VersionAt(ctx context.Context, to rpc.Target) (rpc.VersionReply, error)
	// IsEvicted reports whether root on the master has evicted a candidate.
	IsEvicted(node cluster.NodeID) bool
	// RefusesLog reports whether a candidate claims a raft log that contradicts the master's.
	RefusesLog(node cluster.NodeID) bool
	// IsUnlocking reports whether a candidate was unlocked a moment ago.
	IsUnlocking(node cluster.NodeID) bool
}

// OverruledFetcher asks a node for the map that a recovery overruled there.
type OverruledFetcher interface {
	FetchOverruledClaim(ctx context.Context, node cluster.NodeID) (rpc.OverruledClaim, error)
	FetchOverruledProof(ctx context.Context, node cluster.NodeID) (rpc.OverruledProof, error)
}
