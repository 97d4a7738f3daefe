package leader

import (
	"context"
	"time"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/hooks"
	"rolekey/masterd/verify"
	"rolekey/rpc"
)

// Nodes makes RPC calls to the daemons of the cluster's nodes, mostly to noded. Calls that change a
// node carry the master's map version and raft term. See Leader.CheckRelease for nodes that are too old.
type Nodes interface {
	verify.Nodes
	verify.ClockReader
	verify.KeyFinder
	verify.Locker
	verify.GrantAsker
	verify.OverruledAsker
	hooks.Asker

	PutBeacon(ctx context.Context, node cluster.NodeID, env candmap.Envelope) (rpc.MapAck, error)
	// KeyCreate asks a candidate to create its keys, and to install the certificate if the request
	// contains one.
	KeyCreate(ctx context.Context, node cluster.NodeID, r rpc.KeyCreateRequest) (rpc.CandidateKeys, error)
	KeyDestroy(ctx context.Context, node cluster.NodeID) (rpc.KeyDestroyReply, error)
	// CertPrepare asks a node to create new keys for a renewal. CertInstall asks it to start using the
	// certificates that were issued for these keys.
	CertPrepare(ctx context.Context, node cluster.NodeID, r rpc.CertPrepareRequest) (rpc.CertPrepareReply, error)
	CertInstall(ctx context.Context, node cluster.NodeID, r rpc.CertInstallRequest) (rpc.CertInstallReply, error)
	// Repair asks a node to repair its local files.
	Repair(ctx context.Context, node cluster.NodeID) (rpc.RepairReply, error)
	// AwaitSSHLogins asks a node to wait until the SSH logins in progress have been accepted or refused.
	AwaitSSHLogins(ctx context.Context, node cluster.NodeID, r rpc.SSHSettleRequest) (rpc.SSHSettleReply, error)
	// SeekInReport and SeekInRootKeys ask a node for replies that list the named keys first.
	SeekInReport(ctx context.Context, node cluster.NodeID, r rpc.AccessSoughtRequest) (rpc.AccessReport, error)
	SeekInRootKeys(ctx context.Context, node cluster.NodeID, keys rpc.SoughtKeys) (rpc.RootKeysReply, error)

	// FetchAccess fetches a node's access report, which lists the ways into the node's root account that
	// are outside the control of the map.
	FetchAccess(ctx context.Context, node cluster.NodeID) (rpc.AccessReport, error)
	// SearchAccess is like FetchAccess. q specifies the checks that the node must run again instead of
	// using cached results.
	SearchAccess(ctx context.Context, node cluster.NodeID, q rpc.AccessQuery) (rpc.AccessReport, error)
	// FetchKeyLogins fetches the logins to a node's root account that the master has not examined yet.
	FetchKeyLogins(ctx context.Context, node cluster.NodeID, r rpc.KeyLoginsRequest) (rpc.KeyLoginsReply, error)
	FetchMachineKeys(ctx context.Context, to rpc.Target) (rpc.MachineKeysReply, error)
	DisableLines(ctx context.Context, node cluster.NodeID, r rpc.DisableLinesRequest) (rpc.DisableLinesReply, error)
	KillLeftovers(ctx context.Context, node cluster.NodeID, r rpc.KillLeftoversRequest) (rpc.KillLeftoversReply, error)
	// SSHJudge asks a node whether its sshd's configuration would refuse certain keys.
	SSHJudge(ctx context.Context, node cluster.NodeID, r rpc.SSHJudgeRequest) (rpc.SSHJudgeReply, error)
	// FindDiskFault asks a candidate why it could not store the next change. The result is empty if it could.
	FindDiskFault(ctx context.Context, candidate cluster.NodeID) (string, error)
	// HasLostConnection reports whether a connection to the node's noded has been closed. It does not
	// contact the node.
	HasLostConnection(node cluster.NodeID, idle time.Duration) bool

	// The following methods take an explicit target, so they can reach a daemon that the roster does
	// not list.
	PutMapAt(ctx context.Context, to rpc.Target, d rpc.MapDelivery) (rpc.MapAck, error)
	KeyDestroyAt(ctx context.Context, to rpc.Target) (rpc.KeyDestroyReply, error)
	VersionAt(ctx context.Context, to rpc.Target) (rpc.VersionReply, error)

	// Sign asks a voter's masterd, which may be the local one, for its signature. It returns two
	// signatures while the voter's signing key is being replaced.
	Sign(ctx context.Context, voter cluster.NodeID, r rpc.SignRequest) ([]candmap.Signature, error)
	// Alive returns nil if a candidate's masterd answers and can store raft's log.
	Alive(ctx context.Context, candidate cluster.NodeID) error
}
