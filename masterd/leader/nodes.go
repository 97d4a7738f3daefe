package leader

import (
	"context"

	"go.uber.org/zap"

	"rolekey/candmap"
	"rolekey/cluster"
	"rolekey/masterd/hooks"
	"rolekey/masterd/internal/required"
	"rolekey/masterd/verify"
	"rolekey/rpc"
)

// Nodes calls the daemons of the cluster's nodes. Most calls go to noded. Those
// that change a node name the map and the raft term by which they are made.
type Nodes interface {
	verify.Nodes
	verify.ClockReader
	verify.KeyFinder
	verify.Locker
	verify.GrantAsker
	hooks.Asker

	PutBeacon(ctx context.Context, node cluster.NodeID, env candmap.Envelope) (rpc.MapAck, error)
	// KeyCreate has a candidate make its keys, and install the certificate if the
	// request contains one.
	KeyCreate(ctx context.Context, node cluster.NodeID, r rpc.KeyCreateRequest) (rpc.CandidateKeys, error)
	KeyDestroy(ctx context.Context, node cluster.NodeID) (rpc.KeyDestroyReply, error)
	// CertPrepare has a node make its next keys, and CertInstall has it use the
	// certificates that were issued for them.
	CertPrepare(ctx context.Context, node cluster.NodeID, r rpc.CertPrepareRequest) (rpc.CertPrepareReply, error)
	CertInstall(ctx context.Context, node cluster.NodeID, r rpc.CertInstallRequest) (rpc.CertInstallReply, error)
	// Repair has a node correct its own files.
	Repair(ctx context.Context, node cluster.NodeID) (rpc.RepairReply, error)
	// SSHSettle has a node wait until it has decided about pending SSH logins.
	SSHSettle(ctx context.Context, node cluster.NodeID, r rpc.SSHSettleRequest) (rpc.SSHSettleReply, error)

	// These call a daemon that the roster may not list, at its address.
	PutMapAt(ctx context.Context, to rpc.Target, d rpc.MapDelivery) (rpc.MapAck, error)
	KeyDestroyAt(ctx context.Context, to rpc.Target) (rpc.KeyDestroyReply, error)
	VersionAt(ctx context.Context, to rpc.Target) (rpc.VersionReply, error)

	// Sign asks a voter's masterd, which may be this one, for its signature. It
	// returns two while the voter's signing key is being replaced.
	Sign(ctx context.Context, voter cluster.NodeID, r rpc.SignRequest) ([]candmap.Signature, error)
	// Alive returns nil if a candidate's masterd answers and can store raft's log.
	Alive(ctx context.Context, candidate cluster.NodeID) error
}

// requireCalls returns the calls that Nodes does not list.
func requireCalls(nodes Nodes, log *zap.Logger) required.ByLeader {
	if calls, ok := nodes.(required.ByLeader); ok {
		return calls
	}
	log.Warn("this daemon cannot fetch overruled maps, close remaining access or watch connections; these calls fail")
	return required.Missing{}
}
