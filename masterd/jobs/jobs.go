// Package jobs runs the replicated jobs of the cluster on the elected master. A Runner belongs to
// one term of one master; Run is called once.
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

// Spread tells which nodes a change has reached.
type Spread struct {
	Done, All   int // nodes that confirmed it, of those that are not offline
	Unreachable []state.Unreachable
	Unsaved     []string // warnings about nodes that confirmed it and cannot store it
	Problems    []string // of nodes that confirmed it, as "node: text"
	Notes       []string // other lines for the job's log
	NotAsking   []string // not read; jobs describe NotAskingNodes by their Faults

	NotAskingNodes []cluster.Name // nodes whose sshd does not follow ssh_authorize=command

	// PeopleUntil says when the SSH keys of people expire on an unreachable node, by its name.
	PeopleUntil map[string]time.Time
	// Faults are those that nodes have sent with their confirmation.
	Faults map[cluster.Name]fault.List
}

// Cluster is the master, as jobs use it.
type Cluster interface {
	State() *state.State
	Watch() <-chan struct{}
	Now() time.Time
	// Change commits a command and publishes the map that it yields.
	Change(ctx context.Context, kind string, body any, actor, request string) (Spread, error)
	// Republish delivers the newest map again and reports who holds it.
	Republish(ctx context.Context) (Spread, error)
	// Redistribute does the same with the whole roster, and has the nodes rewrite the
	// files that they derive from map and roster.
	Redistribute(ctx context.Context) (Spread, error)
	// Dismiss delivers the newest map to a node that has been removed.
	Dismiss(ctx context.Context, gone *state.Node) error
	// Voting returns who votes in the map and in raft, and who answers now.
	Voting(ctx context.Context) roles.View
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
	// Verify checks the cluster, passes each line of its report to tell, and returns what
	// it found.
	Verify(ctx context.Context, op json.RawMessage, tell func(line string)) (verify.Report, error)
	// Hooks has nodes run the administrator's scripts.
	Hooks(ctx context.Context, c hooks.Call) hooks.Report
}

// Confirmer is a Cluster with a cheaper form of Republish: Confirm asks only the nodes
// that have not confirmed the newest map yet.
type Confirmer interface {
	Confirm(ctx context.Context) (Spread, error)
}

// AccessCloser is a Cluster that can close what the revocation of SSH keys leaves open.
type AccessCloser interface {
	DisableLines(ctx context.Context, node cluster.NodeID, r rpc.DisableLinesRequest) (rpc.DisableLinesReply, error)
	KillLeftovers(ctx context.Context, node cluster.NodeID, r rpc.KillLeftoversRequest) (rpc.KillLeftoversReply, error)
	// ListKeySources returns the nodes whose sshd also accepts keys that no file lists.
	ListKeySources() []cluster.Name
	// Audit writes an event to the master's audit log.
	Audit(e audit.Event)
}

// Runner runs jobs.
type Runner struct{ engine *engine.Runner }

// New makes a runner. If c has only the methods of Cluster, a job that needs another call to
// a node reports an error for that node.
func New(c Cluster, log *zap.Logger) *Runner {
	full, ok := c.(fullCluster)
	if !ok {
		full = adaptCluster(c, log)
	}
	return &Runner{engine.New(master{full, full}, jobtable.Table, log)}
}

// Run runs jobs until ctx ends, which is when leadership ends. An error means that this
// master could not even record how a job ended.
func (r *Runner) Run(ctx context.Context) error { return r.engine.Run(ctx) }
