package engine

import (
	"context"
	"encoding/json"
	"net/netip"
	"time"

	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/masterd/hooks"
	"rolekey/masterd/internal/access"
	"rolekey/masterd/internal/rotation"
	"rolekey/masterd/internal/rotator"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
	"rolekey/rpc"
)

// Master is the elected master, as jobs use it. No method is optional.
type Master interface {
	Publisher
	Backend
}

// Backend is all of the master but the publication of maps.
type Backend interface {
	Nodes
	access.Lister
	access.Prover
	access.ScopeChecker
	rotation.Lister
	rotator.Owner

	State() *state.State
	Watch() <-chan struct{}
	Now() time.Time
	// IsClockAgreed reports whether the clocks of most nodes are known to agree with Now.
	IsClockAgreed() bool
	// DescribeTrust returns the entry for a node whose services are late, with the ends of its leases.
	// If the node answers and has confirmed the newest map, both times are that of its last
	// confirmation, by which its trust in older maps had ended.
	DescribeTrust(n *state.Node, answers bool) state.Unreachable
	// Dismiss delivers the newest map to a node that has been removed.
	Dismiss(ctx context.Context, gone *state.Node) error
	// Voting returns who votes in the map and in raft, and who answers now.
	Voting(ctx context.Context) roles.View
	// Verify checks the cluster, passes each line of its report to tell, and returns what it found.
	Verify(ctx context.Context, op json.RawMessage, tell func(line string)) (verify.Report, error)
	// Hooks has nodes run the administrator's scripts.
	Hooks(ctx context.Context, c hooks.Call) hooks.Report
	// ListKeySources returns the nodes whose sshd also accepts keys that no file lists.
	ListKeySources() []cluster.Name
	// Audit writes an event to the master's audit log.
	Audit(e audit.Event)
}

// Publisher changes the replicated state, and delivers its maps.
type Publisher interface {
	// Change commits a command and publishes the map that it yields.
	Change(ctx context.Context, kind string, body any, actor, request string) (Spread, error)
	// Republish delivers the newest map again and reports who holds it.
	Republish(ctx context.Context) (Spread, error)
	// Redistribute does the same with the whole roster, and has the nodes rewrite the
	// files that they derive from map and roster.
	Redistribute(ctx context.Context) (Spread, error)
	// Confirm is a cheaper Republish: it asks only the nodes that have not confirmed the newest map.
	Confirm(ctx context.Context) (Spread, error)
}

// Nodes makes calls to single nodes.
type Nodes interface {
	verify.GrantAsker
	verify.KeyFinder
	verify.Locker

	// Answers returns nil if a node answers with its version, else why it does not.
	Answers(ctx context.Context, node cluster.NodeID) error
	// AnswersAt does the same at an address that the node may not have yet.
	AnswersAt(ctx context.Context, node cluster.NodeID, addr netip.Addr) error
	// KeyCreate has a node make its candidate keys, and install the certificate if the
	// request contains one.
	KeyCreate(ctx context.Context, node cluster.NodeID, r rpc.KeyCreateRequest) (rpc.CandidateKeys, error)
	// KeyDestroy has a node destroy its candidate keys.
	KeyDestroy(ctx context.Context, node cluster.NodeID) (rpc.KeyDestroyReply, error)
	// SSHSettle has a node wait until no SSH login is undecided.
	SSHSettle(ctx context.Context, node cluster.NodeID, r rpc.SSHSettleRequest) (rpc.SSHSettleReply, error)
	// Inspect asks a node for its present state.
	Inspect(ctx context.Context, node cluster.NodeID) (rpc.NodeState, error)
	// CertPrepare has a node make its next keys. CertInstall has it use the certificates
	// that were issued for them.
	CertPrepare(ctx context.Context, node cluster.NodeID, r rpc.CertPrepareRequest) (rpc.CertPrepareReply, error)
	CertInstall(ctx context.Context, node cluster.NodeID, r rpc.CertInstallRequest) (rpc.CertInstallReply, error)
	// Repair has a node correct its own files.
	Repair(ctx context.Context, node cluster.NodeID) (rpc.RepairReply, error)
	// Alive returns nil if a candidate's masterd answers with the certificate in the map.
	Alive(ctx context.Context, candidate cluster.NodeID) error
	// DisableLines and KillLeftovers close what the revocation of SSH keys leaves open.
	DisableLines(ctx context.Context, node cluster.NodeID, r rpc.DisableLinesRequest) (rpc.DisableLinesReply, error)
	KillLeftovers(ctx context.Context, node cluster.NodeID, r rpc.KillLeftoversRequest) (rpc.KillLeftoversReply, error)
}
