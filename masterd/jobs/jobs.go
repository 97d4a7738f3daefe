// Package jobs runs the cluster's replicated jobs on the elected master. A Runner is used for one
// leadership term of one master, and its Run method is called once.
//
// Deprecated: The package only keeps a released API for other programs. Rolekey's own master uses
// masterd/internal/engine and the operations below masterd/internal/ops directly.
package jobs

import (
	"context"
	"encoding/json"
	"net/netip"
	"time"

	"go.uber.org/zap"

	"rolekey/cluster"
	"rolekey/internal/audit"
	"rolekey/internal/finding/fault"
	"rolekey/masterd/hooks"
	"rolekey/masterd/internal/engine"
	"rolekey/masterd/internal/jobtable"
	"rolekey/masterd/roles"
	"rolekey/masterd/state"
	"rolekey/masterd/verify"
	"rolekey/rpc"
)

// Spread reports which nodes a change has reached after its map was published.
type Spread struct {
	// Done is the number of nodes that have acknowledged the change. All is the number of nodes that
	// are not offline.
	Done, All   int
	Unreachable []state.Unreachable
	Unsaved     []string // warnings about nodes that acknowledged the change but cannot store it
	Problems    []string // problems on nodes that acknowledged the change, as "node: text"
	Notes       []string // other lines for the job's log
	NotAsking   []string // ignored; jobs use NotAskingNodes and Faults instead

	NotAskingNodes []cluster.Name // nodes whose sshd does not apply the setting ssh_authorize=command

	// PeopleUntil maps the name of each unreachable node to the time at which people's SSH keys expire
	// on it.
	PeopleUntil map[string]time.Time

	// Faults holds the faults that each node has reported when it acknowledged the change.
	Faults map[cluster.Name]fault.List
}

// Cluster is the interface through which jobs read the master's state, commit changes and call nodes.
type Cluster interface {
	State() *state.State
	Watch() <-chan struct{}
	Now() time.Time
	// Change commits a command and publishes the map that it yields.
	Change(ctx context.Context, kind string, body any, actor, request string) (Spread, error)
	// Republish delivers the newest map again and reports which nodes have it.
	Republish(ctx context.Context) (Spread, error)
	// Redistribute is like Republish, but also sends the whole roster and makes the nodes rewrite the
	// files that they derive from the map and the roster.
	Redistribute(ctx context.Context) (Spread, error)
	// Dismiss delivers the newest map to a node that has been removed.
	Dismiss(ctx context.Context, gone *state.Node) error
	// Voting returns the voters according to the map and according to raft, and which nodes are
	// currently reachable.
	Voting(ctx context.Context) roles.View
	// Answers queries a node for its version to check that it is reachable. It returns nil if the node
	// answers.
	Answers(ctx context.Context, node cluster.NodeID) error
	// AnswersAt is like Answers, but contacts the node at addr, which need not be one of its registered
	// addresses yet.
	AnswersAt(ctx context.Context, node cluster.NodeID, addr netip.Addr) error
	// KeyCreate asks a node to create its candidate keys, and to install the certificate if the request
	// contains one.
	KeyCreate(ctx context.Context, node cluster.NodeID, r rpc.KeyCreateRequest) (rpc.CandidateKeys, error)
	// KeyDestroy asks a node to destroy its candidate keys.
	KeyDestroy(ctx context.Context, node cluster.NodeID) (rpc.KeyDestroyReply, error)
	// SSHSettle asks a node to wait until the SSH logins in progress have succeeded or failed.
	SSHSettle(ctx context.Context, node cluster.NodeID, r rpc.SSHSettleRequest) (rpc.SSHSettleReply, error)
	// Inspect asks a node for its current state.
	Inspect(ctx context.Context, node cluster.NodeID) (rpc.NodeState, error)
	// CertPrepare asks a node to create the keys for its next certificates. CertInstall tells the node
	// to use the certificates that were issued for these keys.
	CertPrepare(ctx context.Context, node cluster.NodeID, r rpc.CertPrepareRequest) (rpc.CertPrepareReply, error)
	CertInstall(ctx context.Context, node cluster.NodeID, r rpc.CertInstallRequest) (rpc.CertInstallReply, error)
	// Repair asks a node to correct its own files.
	Repair(ctx context.Context, node cluster.NodeID) (rpc.RepairReply, error)
	// Verify checks the cluster and returns the findings. It also passes each line of the report to the
	// given callback.
	Verify(ctx context.Context, op json.RawMessage, tell func(line string)) (verify.Report, error)
	// Hooks runs the administrator's hook scripts on the nodes.
	Hooks(ctx context.Context, c hooks.Call) hooks.Report
}

// Confirmer is an optional interface of a Cluster. Confirm is a cheaper form of Republish that contacts
// only the nodes that have not acknowledged the newest map yet.
type Confirmer interface {
	Confirm(ctx context.Context) (Spread, error)
}

// AccessCloser is an optional interface of a Cluster for removing the access that remains after SSH
// keys were revoked, such as lines in key files and running processes.
type AccessCloser interface {
	DisableLines(ctx context.Context, node cluster.NodeID, r rpc.DisableLinesRequest) (rpc.DisableLinesReply, error)
	KillLeftovers(ctx context.Context, node cluster.NodeID, r rpc.KillLeftoversRequest) (rpc.KillLeftoversReply, error)
	// ListKeySources returns the nodes whose sshd also accepts keys from sources other than key files.
	ListKeySources() []cluster.Name
	// Audit writes an event to the master's audit log.
	Audit(e audit.Event)
}

// Runner runs jobs.
type Runner struct{ engine *engine.Runner }

// New returns a Runner for c. Some jobs need calls to nodes that are not part of the Cluster interface.
// If c lacks the method for such a call, the job reports an error for that node.
func New(c Cluster, log *zap.Logger) *Runner {
	full, ok := c.(fullCluster)
	if !ok {
		full = adaptCluster(c, log)
	}
	return &Runner{engine.New(master{full, full}, jobtable.Table, log)}
}

// Run runs jobs until ctx is done, which should be when this node stops being the master. An error
// means that the master could not even record a job's outcome.
func (r *Runner) Run(ctx context.Context) error { return r.engine.Run(ctx) }
