// Package required declares the methods that the packages leader and verify need in addition to their
// public interfaces. Adding methods to those interfaces would break compatibility.
//
// masterd's own types are checked against these declarations at compile time. If a type from another Go
// module lacks a method, [Missing] supplies one that fails, so that no work is skipped silently.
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

// ErrMissing is returned for a call to a node if the supplied implementation lacks the method for that
// call.
var ErrMissing = cluster.Errorf(cluster.CodeUnavailable, "this daemon cannot make that call")

// ByLeader lists the methods that the leader needs in addition to leader.Nodes.
type ByLeader interface {
	OverruledFetcher
	SSHJudger
	// SearchAccess fetches a node's report on who can access it. q specifies the checks that the node
	// must run again instead of using cached results.
	SearchAccess(ctx context.Context, node cluster.NodeID, q accessquery.Query) (rpc.AccessReport, error)
	FetchMachineKeys(ctx context.Context, to rpc.Target) (rpc.MachineKeysReply, error)
	DisableLines(ctx context.Context, node cluster.NodeID, r rpc.DisableLinesRequest) (rpc.DisableLinesReply, error)
	KillLeftovers(ctx context.Context, node cluster.NodeID, r rpc.KillLeftoversRequest) (rpc.KillLeftoversReply, error)
	// FindDiskFault asks a candidate why it could not store the next change. The result is empty if it could.
	FindDiskFault(ctx context.Context, candidate cluster.NodeID) (string, error)
	// HasLostConnection reports whether a connection to the node's noded has been closed. It does not
	// contact the node.
	HasLostConnection(node cluster.NodeID, idle time.Duration) bool
}

// ByVerify lists the methods that package verify needs in addition to verify.Asker.
type ByVerify interface {
	OverruledFetcher
	access.Lister
	rotation.Lister
	Clock(ctx context.Context, node cluster.NodeID) (time.Time, error)
	RootKeys(ctx context.Context, node cluster.NodeID) (rpc.RootKeysReply, error)
	Lock(ctx context.Context, node cluster.NodeID, r rpc.LockRequest) (rpc.LockReply, error)
	GrantsSettle(ctx context.Context, node cluster.NodeID, r rpc.GrantsSettleRequest) (rpc.GrantsReport, error)
	HooksExcept(ctx context.Context, idle *hooks.Idle, away func(cluster.NodeID) bool) hooks.Report
	// VersionAt asks a daemon for its software version. This works even without a candidate map.
	VersionAt(ctx context.Context, to rpc.Target) (rpc.VersionReply, error)
	// IsEvicted reports whether root on the master has evicted a candidate.
	IsEvicted(node cluster.NodeID) bool
	// RefusesLog reports whether a candidate claims a raft log that contradicts the master's.
	RefusesLog(node cluster.NodeID) bool
	// IsUnlocking reports whether a candidate was unlocked a moment ago.
	IsUnlocking(node cluster.NodeID) bool
}

// SSHJudger asks a node whether its sshd's configuration would refuse certain keys.
type SSHJudger interface {
	SSHJudge(ctx context.Context, node cluster.NodeID, r rpc.SSHJudgeRequest) (rpc.SSHJudgeReply, error)
}

// OverruledFetcher queries a node about its overruled map. When a cluster is recovered from old data, a
// node may hold a candidate map that is missing from that data. The recovery replaces, or overrules,
// that map.
type OverruledFetcher interface {
	FetchOverruledClaim(ctx context.Context, node cluster.NodeID) (rpc.OverruledClaim, error)
	FetchOverruledProof(ctx context.Context, node cluster.NodeID) (rpc.OverruledProof, error)
}
