package engine

import (
	"context"
	"encoding/json"
	"net/netip"
	"time"

	"rolekey/cluster"
	"rolekey/internal/report/audit"
	"rolekey/masterd/access"
	"rolekey/masterd/hooks"
	"rolekey/masterd/roles"
	"rolekey/masterd/services/rotation"
	"rolekey/masterd/services/rotator"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
	"rolekey/rpc"
)

// Master is the interface through which jobs use the elected master. No method is optional.
type Master interface {
	Publisher
	Backend
}

// Backend contains all methods of Master except those that commit changes and publish maps.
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
	// DescribeTrust builds n's entry for the job's list of unreachable nodes. It is used when n's
	// services have not applied a change. The entry holds the expiry times of n's RPC and SSH leases.
	//
	// The parameter answers is true if n responds. A responding node that has confirmed the newest
	// map has already stopped trusting older maps. Both expiry times are then set to the time of
	// the node's last confirmation.
	DescribeTrust(n *state.Node, answers bool) state.Unreachable
	// Dismiss delivers the newest map to a node that has been removed.
	Dismiss(ctx context.Context, gone *state.Node) error
	// Voting returns the voters according to the map and according to raft, and which nodes currently
	// respond.
	Voting(ctx context.Context) roles.View
	// Verify checks the cluster and returns a report. It also calls the given function with each line
	// of the report.
	Verify(ctx context.Context, op json.RawMessage, tell func(line string)) (verify.Report, error)
	// Hooks runs the administrator's hook scripts on the nodes, and returns their results.
	Hooks(ctx context.Context, c hooks.Call) hooks.Report
	// ListKeySources returns the nodes whose sshd also accepts keys from sources other than key files.
	ListKeySources() []cluster.Name
	// Audit writes an event to the master's audit log.
	Audit(e audit.Event)
}

// Publisher commits changes to the replicated state, and delivers the resulting maps to the nodes.
type Publisher interface {
	// Change commits a command and publishes the map that it yields.
	Change(ctx context.Context, kind string, body any, actor, request string) (Propagation, error)
	// Republish delivers the newest map again, and reports which nodes have it.
	Republish(ctx context.Context) (Propagation, error)
	// Redistribute is like Republish, but also delivers the whole roster, and makes the nodes rewrite
	// the files that they derive from the map and the roster.
	Redistribute(ctx context.Context) (Propagation, error)
	// Confirm is a cheaper Republish: it asks only the nodes that have not confirmed the newest map.
	Confirm(ctx context.Context) (Propagation, error)
}

// Nodes contains the calls that the master makes to individual nodes.
type Nodes interface {
	verify.GrantAsker
	verify.KeyFinder
	verify.Locker

	// Answers requests the node's version to check that the node is reachable. It returns nil if the
	// node responds.
	Answers(ctx context.Context, node cluster.NodeID) error
	// AnswersAt is like Answers, but contacts the node at addr, which need not be one of its recorded
	// addresses yet.
	AnswersAt(ctx context.Context, node cluster.NodeID, addr netip.Addr) error
	// KeyCreate asks a node to generate its master candidate keys, and to install the certificate if
	// the request contains one.
	KeyCreate(ctx context.Context, node cluster.NodeID, r rpc.KeyCreateRequest) (rpc.CandidateKeys, error)
	// KeyDestroy asks a node to destroy its master candidate keys.
	KeyDestroy(ctx context.Context, node cluster.NodeID) (rpc.KeyDestroyReply, error)
	// AwaitSSHLogins asks a node to wait until the SSH logins in progress have succeeded or failed.
	AwaitSSHLogins(ctx context.Context, node cluster.NodeID, r rpc.SSHSettleRequest) (rpc.SSHSettleReply, error)
	// SSHJudge asks a node whether its sshd's configuration would refuse the keys in the request.
	SSHJudge(ctx context.Context, node cluster.NodeID, r rpc.SSHJudgeRequest) (rpc.SSHJudgeReply, error)
	// Inspect asks a node for its current state.
	Inspect(ctx context.Context, node cluster.NodeID) (rpc.NodeState, error)
	// CertPrepare asks a node to generate its next keys. CertInstall asks it to start using the
	// certificates that were issued for those keys.
	CertPrepare(ctx context.Context, node cluster.NodeID, r rpc.CertPrepareRequest) (rpc.CertPrepareReply, error)
	CertInstall(ctx context.Context, node cluster.NodeID, r rpc.CertInstallRequest) (rpc.CertInstallReply, error)
	// Repair asks a node to repair its local files.
	Repair(ctx context.Context, node cluster.NodeID) (rpc.RepairReply, error)
	// Alive returns nil if a candidate's masterd answers with the certificate in the map.
	Alive(ctx context.Context, candidate cluster.NodeID) error
	// DisableLines asks a node to comment out unmanaged authorized_keys lines that contain revoked SSH
	// keys. KillLeftovers asks it to kill the processes that sessions of revoked keys left running.
	DisableLines(ctx context.Context, node cluster.NodeID, r rpc.DisableLinesRequest) (rpc.DisableLinesReply, error)
	KillLeftovers(ctx context.Context, node cluster.NodeID, r rpc.KillLeftoversRequest) (rpc.KillLeftoversReply, error)
}
